-- Managed by hacluster. Forward authentication for HAProxy.
--
-- The action sends the headers of a request to HAProxy's own admin frontend, which passes them to a healthy
-- authentication server. After a 2xx response, the action sets txn.is_authorized, without which haproxy.cfg denies
-- the request. The client receives any other response.

local ADMIN_ADDRESS, ADMIN_PORT = "127.0.0.1", 8406
local TIMEOUT_SECONDS = 40
-- A reply from Lua must fit into one buffer of 16 KiB.
local MAX_REPLY_BYTES = 12000

local function set_of(words)
    local set = {}
    for word in words:gmatch("%S+") do
        set[word] = true
    end
    return set
end

local CONNECTION_HEADERS = set_of("connection content-length expect keep-alive te trailer transfer-encoding upgrade")
-- The https frontend has set these. All other X-Forwarded headers come from the client.
local TRUSTED_HEADERS = set_of("x-forwarded-for x-forwarded-host x-forwarded-proto")

-- Many servers read Remote_User as Remote-User.
local function normalize(name)
    return (name:lower():gsub("[^%w]", "-"))
end

local function is_passed_on(name)
    local normal = normalize(name)
    local is_forwarded = normal:find("^x%-forwarded%-") or normal == "x-real-ip"
    return not CONNECTION_HEADERS[name] and (TRUSTED_HEADERS[name] or not is_forwarded)
end

-- Removes the client's identity headers from the request, and returns the request for the authentication server.
local function take_request(txn, path, identity)
    local lines = {
        "GET " .. path .. " HTTP/1.1",
        "connection: close",
        "x-forwarded-method: " .. txn.sf:method(),
        "x-forwarded-uri: " .. txn.sf:pathq(),
    }
    for name, values in pairs(txn.http:req_get_headers()) do
        if identity[normalize(name)] then
            txn.http:req_del_header(name)
        elseif is_passed_on(name) then
            for index = 0, #values do
                lines[#lines + 1] = name .. ": " .. values[index]
            end
        end
    end
    return table.concat(lines, "\r\n") .. "\r\n\r\n"
end

-- Returns the status, and the headers as pairs of a name in lower case and a value.
local function read_head(socket)
    local status, headers = tonumber(assert(socket:receive("*l")):match("^HTTP/1%.%d (%d%d%d)")), {}
    while true do
        local name, value = assert(socket:receive("*l")):match("^([^:]+):%s*(.*)$")
        if not name then
            break
        end
        headers[#headers + 1] = { name:lower(), value }
    end
    if status < 200 then
        return read_head(socket)
    end
    return status, headers
end

-- Returns the body, or nothing if it is longer than `limit`.
local function read_chunks(socket, limit)
    local body = ""
    while true do
        local size = tonumber(assert(socket:receive("*l")):match("^%x+"), 16)
        if size == 0 then
            return body
        elseif #body + size > limit then
            return nil
        end
        body = body .. assert(socket:receive(size))
        assert(socket:receive("*l"))
    end
end

-- Returns the refusal for the client. The body is omitted if it is too long or its length is unknown.
local function read_refusal(txn, socket, status, headers)
    local reply, space, by_name, body = txn:reply(), MAX_REPLY_BYTES, {}, nil
    for _, header in ipairs(headers) do
        by_name[header[1]] = header[2]
        space = space - #header[1] - #header[2]
    end
    local length = tonumber(by_name["content-length"]) or 0
    if status ~= 304 and txn.sf:method() ~= "HEAD" then
        if by_name["transfer-encoding"] then
            body = read_chunks(socket, space)
        elseif length > 0 and length <= space then
            body = socket:receive(length)
        end
    end
    reply:set_status(status)
    reply:set_body(body or "")
    for _, header in ipairs(headers) do
        if not CONNECTION_HEADERS[header[1]] and (body or header[1] ~= "content-encoding") then
            reply:add_header(header[1], header[2])
        end
    end
    return reply
end

local function authorize(txn, path, identity_names)
    local identity = {}
    for name in identity_names:gmatch("[^,]+") do
        identity[normalize(name)] = true
    end
    local request = take_request(txn, path, identity)
    local socket = core.tcp()
    socket:settimeout(TIMEOUT_SECONDS)
    assert(socket:connect(ADMIN_ADDRESS, ADMIN_PORT))
    assert(socket:send(request))
    local status, headers = read_head(socket)
    local refusal = status >= 300 and read_refusal(txn, socket, status, headers)
    socket:close()
    if refusal then
        return txn:done(refusal)
    end
    for _, header in ipairs(headers) do
        if identity[normalize(header[1])] then
            txn.http:req_add_header(header[1], header[2])
        end
    end
    txn:set_var("txn.is_authorized", 1)
end

core.register_action("forward-auth", { "http-req" }, authorize, 2)
