# Envoy 1.38 or newer in front of a site that requires a Hydrastore login.
#
#   envoy -c deploy/forward-auth/envoy.yaml
#
# The nodes must list this proxy in api.trusted_proxies, and set api.cookie.name. The site listens on
# 127.0.0.1:8000. See docs/protect-a-site.md.
# For nodes with api.tls, make the change in docs/tls.md.
static_resources:
  listeners:
    - name: site
      address: {socket_address: {address: 127.0.0.1, port_value: 8080}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: site
                use_remote_address: true
                # Routes match the normalized path, so that /x/../admin-example/ cannot avoid its restriction.
                normalize_path: true
                merge_slashes: true
                # Many applications treat Remote_User as Remote-User.
                common_http_protocol_options: {headers_with_underscores_action: DROP_HEADER}
                upgrade_configs: [{upgrade_type: websocket}]
                stream_idle_timeout: 3600s
                http_filters:
                  # Requests from one address (IPv6: /64): 500 a second, after a burst of 1,000. Further ones get 429.
                  # Raise the limit if thousands of users share an address, as behind a CDN.
                  - name: envoy.filters.http.local_ratelimit
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                      stat_prefix: clients
                      filter_enabled: {default_value: {numerator: 100}}
                      filter_enforced: {default_value: {numerator: 100}}
                      rate_limits: [{actions: [{masked_remote_address: {v6_prefix_mask_len: 64}}]}]
                      descriptors:
                        - entries: [{key: masked_remote_address}]
                          token_bucket: &bucket {max_tokens: 1000, tokens_per_fill: 500, fill_interval: 1s}
                      max_dynamic_descriptors: 10000
                      # Envoy requires a default bucket. No request with an address uses it.
                      token_bucket: *bucket
                      always_consume_default_token_bucket: false
                  # Remove identity headers sent by the client.
                  - name: envoy.filters.http.header_mutation
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                      mutations:
                        request_mutations:
                          - remove: remote-user
                          - remove: remote-groups
                          - remove: remote-email
                          - remove: remote-name
                          - append:
                              header: {key: x-forwarded-method, value: "%REQ(:method)%"}
                              append_action: OVERWRITE_IF_EXISTS_OR_ADD
                          - append:
                              header: {key: x-forwarded-host, value: "%REQ(:authority)%"}
                              append_action: OVERWRITE_IF_EXISTS_OR_ADD
                          - append:
                              header: {key: x-forwarded-uri, value: "%REQ(:path)%"}
                              append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  # Join repeated Cookie headers, which the check would not receive intact.
                  - name: envoy.filters.http.lua
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                      default_source_code:
                        inline_string: |
                          function envoy_on_request(request)
                            local headers, cookies = request:headers(), {}
                            for i = 1, headers:getNumValues("cookie") do
                              cookies[i] = headers:getAtIndex("cookie", i - 1)
                            end
                            if #cookies > 1 then
                              headers:replace("cookie", table.concat(cookies, "; "))
                            end
                            -- Read a form completely, so that a slow client holds no connection to a node.
                            if (headers:get(":path") or ""):find("^/%.hydrastore/") then
                              request:body()
                            end
                          end
                  - name: envoy.filters.http.ext_authz
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      # If no node responds, return 503 instead of Envoy's default 403.
                      status_on_error: {code: ServiceUnavailable}
                      allowed_headers:
                        patterns:
                          - exact: accept
                          - exact: cookie
                          - exact: referer
                          - exact: user-agent
                          - prefix: sec-fetch-
                          - prefix: x-forwarded-
                      http_service:
                        server_uri: &nodes {uri: "http://hydrastore", cluster: hydrastore, timeout: 15s}
                        path_override: /v1/forward-auth?status=200&redirect=true
                        # Hydrastore returns Cookie and Authorization without its own keys. The site receives only those.
                        authorization_request: &request
                          headers_to_add: [{key: sec-hydrastore-filter-cookies, value: "1"}]
                        authorization_response: &response
                          allowed_upstream_headers:
                            patterns: [{prefix: remote-}, {exact: cookie}]
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                route_config:
                  virtual_hosts:
                    - name: site
                      # The site's host name. With "*", a client could choose it and use another site's cookie.
                      domains: [localhost, "localhost:8080"]
                      routes:
                        # Hydrastore's pages, such as the login page.
                        - match: {prefix: /.hydrastore/}
                          route: {cluster: hydrastore}
                          typed_per_filter_config: &unchecked
                            envoy.filters.http.ext_authz:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                              disabled: true
                        # A CORS preflight has no cookies. Envoy responds itself: a site may treat OPTIONS like GET.
                        - match:
                            prefix: /
                            headers:
                              - {name: ":method", string_match: {exact: OPTIONS}}
                              - {name: access-control-request-method, present_match: true}
                              - {name: origin, string_match: {exact: "https://app.example"}}
                          direct_response: {status: 204}
                          response_headers_to_add:
                            - header: {key: access-control-allow-origin, value: "%REQ(origin)%"}
                            - header: {key: access-control-allow-credentials, value: "true"}
                            - header: {key: access-control-allow-methods, value: "GET,POST,PUT,PATCH,DELETE"}
                            - header: {key: access-control-allow-headers, value: "Authorization,Content-Type"}
                          typed_per_filter_config: *unchecked
                        # Public without a check, so the site gets no cookies and no user.
                        - match: {path: /robots.txt}
                          route: &site {cluster: site, timeout: 0s} # the default aborts responses after 15 s
                          request_headers_to_remove: [cookie, authorization]
                          typed_per_filter_config: *unchecked
                        # Only for the group site-admins.
                        - match: {prefix: /admin-example/}
                          route: *site
                          typed_per_filter_config:
                            envoy.filters.http.ext_authz:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                              check_settings:
                                http_service:
                                  path_override: /v1/forward-auth?status=200&redirect=true&group=site-admins
                                  server_uri: *nodes
                                  authorization_request: *request
                                  authorization_response: *response
                        # Public. The site still learns who is logged in.
                        - match: {prefix: /public-example/}
                          route: *site
                          typed_per_filter_config:
                            envoy.filters.http.ext_authz:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                              check_settings:
                                http_service:
                                  path_override: /v1/forward-auth?status=200&redirect=true&optional=true
                                  server_uri: *nodes
                                  authorization_request: *request
                                  authorization_response: *response
                        - match: {prefix: /}
                          route: *site
  clusters:
    - name: site
      connect_timeout: 1s
      # By default, all users together get 1,024 connections to the site, including WebSockets.
      circuit_breakers: {thresholds: [{max_connections: 65536, max_requests: 65536}]}
      load_assignment:
        cluster_name: site
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8000}}}}]}]
    - name: hydrastore
      connect_timeout: 1s
      # Skip nodes that are starting or have no quorum.
      health_checks:
        - timeout: 1s
          interval: 1s
          no_traffic_interval: 1s
          unhealthy_threshold: 2
          healthy_threshold: 1
          http_health_check: {path: /readyz}
      common_lb_config: {healthy_panic_threshold: {value: 0}}
      load_assignment:
        cluster_name: hydrastore
        endpoints:
          - lb_endpoints:
              - {endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8700}}}}
              - {endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8710}}}}
              - {endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8720}}}}
