// A real nginx in front of nodes, which sends each request to the next one.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { freePort, until } from "./node.js";

export class Nginx {
  /** With `compresses`, it holds the feed back until a buffer of gzip is full, as a careless configuration does. */
  static async start(nodes, { compresses = false } = {}) {
    const nginx = new Nginx();
    const port = await freePort();
    nginx.url = `http://127.0.0.1:${port}`;
    nginx.folder = await mkdtemp(join(tmpdir(), "plimsoll-nginx-"));
    await writeFile(join(nginx.folder, "nginx.conf"), configuration(port, nodes, compresses));
    // Debian's place for it is not on the PATH of other users than root.
    const env = { PATH: `${process.env.PATH}:/usr/sbin` };
    nginx.process = spawn("nginx", ["-p", nginx.folder, "-c", "nginx.conf", "-e", "error.log"], {
      env,
      stdio: "ignore",
    });
    await once(nginx.process, "spawn");
    await until("nginx listens", () => fetch(`${nginx.url}/readyz`).catch(() => null));
    return nginx;
  }

  /** The requests that have ended, without the preflights of a browser. */
  async requests() {
    const lines = (await readFile(join(this.folder, "access.log"), "utf8")).split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line)).filter(({ method }) => method !== "OPTIONS");
  }

  async end() {
    this.process.kill("SIGKILL");
    await once(this.process, "exit");
    await rm(this.folder, { recursive: true });
  }
}

/** One process, so that the turns are strict. With `max_fails=0`, a node that is back gets its next turn. */
function configuration(port, nodes, compresses) {
  const buffering = "proxy_buffering on; proxy_ignore_headers X-Accel-Buffering; gzip on; gzip_types *;";
  return `daemon off; master_process off; pid nginx.pid;
    events { worker_connections 1024; }
    http {
      log_format turns escape=json '{"method": "$request_method", "path": "$uri", "query": "$args", "status": $status, '
        '"since": "$http_last_event_id", "node": "$upstream_addr"}';
      access_log access.log turns;
      client_body_temp_path body; proxy_temp_path proxy;
      fastcgi_temp_path fastcgi; scgi_temp_path scgi; uwsgi_temp_path uwsgi;
      upstream nodes { ${nodes.map((node) => `server 127.0.0.1:${node.port} max_fails=0;`).join(" ")} }
      server {
        listen 127.0.0.1:${port};
        location / {
          proxy_pass http://nodes;
          proxy_http_version 1.1;
          proxy_set_header Host $http_host;
          ${compresses ? buffering : "proxy_buffering off;"}
          proxy_next_upstream error timeout;
          add_header X-Node $upstream_addr;
        }
      }
    }`;
}
