// Writes a picture of each view, wide and narrow, light and dark: `npm run screenshots -- FOLDER`.

import { join } from "node:path";

import { launch, open, shows } from "./support/browser.js";
import { tell, views } from "./support/story.js";

const folder = process.argv[2] ?? "../../target/screenshots";
const story = await tell();
const browser = await launch();
const [node] = story.cluster.nodes;
const tab = await open(browser, node);
for (const [name, [address, ...texts]] of Object.entries(views(story))) {
  await tab.goto(node.url + address);
  await shows(tab, texts);
  for (const width of [1440, 390]) {
    await tab.setViewportSize({ width, height: 600 });
    for (const colorScheme of ["light", "dark"]) {
      await tab.emulateMedia({ colorScheme });
      await tab.screenshot({ path: join(folder, `${name}-${width}-${colorScheme}.png`), fullPage: true });
    }
  }
}
await browser.close();
story.cluster.end();
