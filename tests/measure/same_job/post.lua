-- One transition. redis-benchmark draws all its numbers from one range, so the script picks the artifact.
local number, artifacts, id, ref, body = unpack(ARGV)
local artifact = 'bench/' .. tonumber(number) % tonumber(artifacts)
if not redis.call('SET', 'transition:' .. id, body, 'NX') then
  return redis.error_reply('the transition id is taken')
end
local version = redis.call('XADD', 'feed', '*', 'transition', id)
redis.call('RPUSH', 'history:' .. artifact, id)
redis.call('HSET', 'refs:' .. artifact, ref, 'pending')
redis.call('HSET', 'artifact:' .. artifact, 'status', 'in_review', 'version', version)
return version
