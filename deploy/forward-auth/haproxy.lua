-- Authenticates a request with Hydrastore. Either sets the identity headers and txn.hydrastore_allowed, or passes
-- Hydrastore's rejection to the client. txn.hydrastore_query holds additional parameters of the check.

local check = "http://127.0.0.1:8081/v1/forward-auth?redirect=true&"

-- The headers that Hydrastore reads.
local forwarded = {
    "accept", "authorization", "cookie", "referer", "user-agent", "sec-fetch-mode", "sec-fetch-site",
    "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto",
}
-- Hydrastore returns Cookie and Authorization without its own keys. The site receives only those.
local to_site = { "remote-user", "remote-groups", "remote-email", "remote-name", "cookie", "authorization" }
local to_client = { "location", "www-authenticate", "content-type", "content-security-policy", "cache-control" }
local rejections = { [302] = true, [401] = true, [403] = true, [431] = true }

-- Returns a header as one field: all cookies, or the first value, which is the one that Hydrastore reads. HAProxy's
-- lists of values start at 0. Keep this: the client must not choose the form of the check.
local function as_one_field(name, values)
    if name == "cookie" then
        return table.concat(values, "; ", 0, #values)
    end
    return values[0]
end

core.register_action("hydrastore", { "http-req" }, function(txn)
    local headers, sent = {}, txn.http:req_get_headers()
    for _, name in ipairs(forwarded) do
        if sent[name] then
            headers[name] = { as_one_field(name, sent[name]) }
        end
    end
    headers["accept"] = headers["accept"] or { "text/html" } -- httpclient would add */*, which prevents the redirect
    headers["x-forwarded-method"] = { txn.f:method() }
    headers["x-forwarded-uri"] = { txn.f:pathq() }
    headers["sec-hydrastore-filter-cookies"] = { "1" }

    local url = check .. (txn:get_var("txn.hydrastore_query") or "")
    local response = core.httpclient():get({ url = url, headers = headers, timeout = 15000 })
    local function header(name)
        local values = response.headers and response.headers[name]
        return values and values[0] or ""
    end
    if response.status == 204 then
        for _, name in ipairs(to_site) do
            txn.http:req_del_header(name)
            if header(name) ~= "" then
                txn.http:req_add_header(name, header(name))
            end
        end
        txn:set_var("txn.hydrastore_allowed", true)
    elseif rejections[response.status] then
        local reply = txn:reply({ status = response.status, body = response.body })
        for _, name in ipairs(to_client) do
            if header(name) ~= "" then
                reply:add_header(name, header(name))
            end
        end
        txn:done(reply)
    end
end, 0)
