-- A script for wrk: calls etcd's JSON gateway with the keys of raftkv-bench. See gateway.py.

local bodies = {}
local threads = {}
found = 0

function setup(thread)
  table.insert(threads, thread)
end

-- The arguments are the path, and a file with one request's body on each line.
function init(arguments)
  for line in io.lines(arguments[2]) do
    table.insert(bodies, wrk.format("POST", arguments[1], nil, line))
  end
end

local sent = 0
function request()
  sent = sent + 1
  return bodies[sent % #bodies + 1]
end

function response(status, headers, body)
  if status == 200 and body:find('"kvs"', 1, true) then found = found + 1 end
end

function done(summary, latency)
  local errors = summary.errors
  io.write(string.format(
    '{"ops":%d,"seconds":%f,"p50_us":%d,"p99_us":%d,"max_us":%d,"failures":%d,"found":%d}\n',
    summary.requests, summary.duration / 1e6, latency:percentile(50), latency:percentile(99), latency.max,
    errors.connect + errors.read + errors.write + errors.status + errors.timeout, threads[1]:get("found")))
end
