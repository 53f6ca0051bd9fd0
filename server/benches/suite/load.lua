-- One slice of wrk, with one thread: posts the lines of standard input in a cycle, and prints "answers seconds".
-- The slice ends when every request has been answered, so all the work that the server did is also counted.
-- A failed or lost request ends it with status 1.
local ffi = require("ffi")
ffi.cdef("typedef struct { long seconds, nanoseconds; } timespec; int clock_gettime(int, timespec *);")

local CLOCK_MONOTONIC, PLACEHOLDER = 1, "#########"
local time = ffi.new("timespec")
local heads, tails = {}, {}
local busy, seconds, requests_min, first_number, random_max, is_keyed, offset, began
-- wrk asks for one request only to check its syntax.
local sent, answered = -1, 0

local function now()
  ffi.C.clock_gettime(CLOCK_MONOTONIC, time)
  return tonumber(time.seconds) + tonumber(time.nanoseconds) / 1e9
end

local function finish(status, text)
  print(text)
  os.exit(status)
end

function init(arguments)
  busy, seconds, requests_min = tonumber(arguments[1]), tonumber(arguments[2]), tonumber(arguments[3])
  first_number, random_max = tonumber(arguments[4]), tonumber(arguments[5])
  is_keyed = arguments[6] == "True"
  math.randomseed(first_number)
  wrk.headers["Content-Type"] = "application/json"
  for body in io.lines() do
    local text = wrk.format("POST", nil, nil, body)
    local from, to = text:find(PLACEHOLDER, 1, true)
    heads[#heads + 1] = from and text:sub(1, from - 1) or text
    tails[#heads] = from and text:sub(to + 1)
  end
  -- The clients of a cluster must not all ask for the same record at once.
  offset = math.random(#heads)
end

function request()
  if sent == 0 then began = now() end
  if sent >= requests_min and now() - began >= seconds then
    busy = busy - 1
    if busy > 0 then return "" end -- This connection now waits for ever.
    if answered ~= sent then finish(1, (sent - answered) .. " requests were lost") end
    finish(0, answered .. " " .. (now() - began))
  end
  sent = sent + 1
  local nth = (offset + sent) % #heads + 1
  local head = heads[nth]
  if is_keyed then head = head:gsub("\r\n", "\r\nIdempotency-Key: " .. (first_number + sent) .. "\r\n", 1) end
  if not tails[nth] then return head end
  local number = random_max > 0 and math.random(random_max) or first_number + sent
  return head .. string.format("%9d", number) .. tails[nth]
end

function response(status, _, body)
  answered = answered + 1
  -- Without the opening quote, at which the search would stop all the time.
  if status ~= 200 or body:find('rrors":', 1, true) then finish(1, status .. " " .. body:sub(1, 500)) end
end

function done()
  finish(1, "the server has stopped answering")
end
