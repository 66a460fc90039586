-- Appends records to the stream KEYS[1], and notes the newest body of each key in the hash KEYS[2].
-- ARGV: the length to keep unless the stream is marked as a history, or ''; the number of records; for each record the number of its fields' texts, the place of
-- the key among them or 0, '1' if it has a body, how many texts differ from the record before, and each of these behind its
-- place; and the id at which the stream must end, or ''.
-- Returns the id at which the stream ends, behind 0 if nothing was stored, 2 if the stream had no hash before, else 1.
local wanted = ARGV[#ARGV]
if wanted ~= '' then
  local last = '0-0'
  if redis.call('EXISTS', KEYS[1]) == 1 then
    local info = redis.call('XINFO', 'STREAM', KEYS[1])
    for at = 1, #info, 2 do
      if info[at] == 'last-generated-id' then last = info[at + 1] end
    end
  end
  if last ~= wanted then return {0, last} end
end
local misses_hash = redis.call('EXISTS', KEYS[1]) > redis.call('EXISTS', KEYS[2])
local id
local at = 3
local newest = {}
local texts = {}
for _ = 1, tonumber(ARGV[2]) do
  local count, key, has_body = tonumber(ARGV[at]), tonumber(ARGV[at + 1]), ARGV[at + 2] == '1'
  local first = at + 4
  at = first + 2 * tonumber(ARGV[at + 3])
  for place = first, at - 1, 2 do
    texts[tonumber(ARGV[place])] = ARGV[place + 1]
  end
  id = redis.call('XADD', KEYS[1], '*', unpack(texts, 1, count))
  if key > 0 then newest[texts[key]] = has_body and texts[count] end
end
local function is_history()
  for _, group in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do
    if group[2] == 'dhlrs-history' then return true end
  end
  return false
end
if ARGV[1] ~= '' and not is_history() then redis.call('XTRIM', KEYS[1], 'MAXLEN', '~', ARGV[1]) end
-- One command for all keys: each costs as much as a record.
local set, removed = {}, {}
for key, body in pairs(newest) do
  if body then
    set[#set + 1] = key
    set[#set + 1] = body
  else
    removed[#removed + 1] = key
  end
end
if #set > 0 then redis.call('HSET', KEYS[2], unpack(set)) end
if #removed > 0 then redis.call('HDEL', KEYS[2], unpack(removed)) end
return {misses_hash and 2 or 1, id}
