-- Authenticates a request with Hydrastore and stores the result in transaction variables.

local check = "http://127.0.0.1:8081/v1/forward-auth?redirect=true"

-- The headers that Hydrastore reads. HAProxy's header lists start at 0, but httpclient expects them to start at 1.
local forwarded = { "authorization", "cookie", "user-agent", "sec-fetch-mode", "x-forwarded-for", "x-forwarded-proto" }

core.register_action("hydrastore", { "http-req" }, function(txn)
    local headers, sent = {}, txn.http:req_get_headers()
    for _, name in ipairs(forwarded) do
        local values = sent[name]
        if values then
            headers[name] = {}
            for i = 0, #values do
                table.insert(headers[name], values[i])
            end
        end
    end
    headers["x-forwarded-host"] = { txn.f:req_hdr("host") }
    headers["x-forwarded-method"] = { txn.f:method() }
    headers["x-forwarded-uri"] = { txn.f:pathq() }
    headers["sec-hydrastore-filter-cookies"] = { "1" }

    local response = core.httpclient():get({ url = check, headers = headers, timeout = 15000 })
    local function header(name)
        local values = response.headers and response.headers[name]
        return values and values[0] or ""
    end
    txn:set_var("txn.hydrastore_status", response.status or 0)
    txn:set_var("txn.hydrastore_location", header("location"))
    txn:set_var("txn.hydrastore_user", header("remote-user"))
    txn:set_var("txn.hydrastore_groups", header("remote-groups"))
    txn:set_var("txn.hydrastore_cookies", header("cookie"))
end, 0)
