# The routes of traefik.yaml. Traefik evaluates this file as a Go template, also its comments.
#
# The site's host name: {{$site := "localhost"}}
# Every router must require it. A client that could choose the name could use another site's cookie.
http:
  routers:
    site:
      entryPoints: [site]
      rule: Host(`{{$site}}`)
      priority: 1 # the lowest, so that other routers win regardless of rule length
      middlewares: [strip-identity, hydrastore]
      service: site
    # Only for the group site-admins.
    admin:
      entryPoints: [site]
      rule: Host(`{{$site}}`) && PathPrefix(`/admin-example/`)
      middlewares: [strip-identity, hydrastore-admin]
      service: site
    # Public. The site still learns who is logged in.
    public:
      entryPoints: [site]
      rule: Host(`{{$site}}`) && PathPrefix(`/public-example/`)
      middlewares: [strip-identity, hydrastore-optional]
      service: site
    # Public without a check, so the site gets no cookies and no user.
    unchecked:
      entryPoints: [site]
      rule: Host(`{{$site}}`) && Path(`/robots.txt`)
      middlewares: [strip-identity, strip-cookies]
      service: site
    # A CORS preflight has no cookies. Traefik responds itself, because a site may treat OPTIONS like GET.
    preflight:
      entryPoints: [site]
      rule: Host(`{{$site}}`) && Method(`OPTIONS`) && HeaderRegexp(`Access-Control-Request-Method`, `.`) && Header(`Origin`, `https://app.example`)
      middlewares: [preflight]
      service: noop@internal
    # After an upgrade to HTTP/2, further requests would reach the site without a check.
    http2-upgrade:
      entryPoints: [site]
      rule: Host(`{{$site}}`) && HeaderRegexp(`Upgrade`, `(?i)h2|http`)
      priority: 10000
      middlewares: [deny]
      service: noop@internal
    # Hydrastore's pages, such as the login page.
    pages:
      entryPoints: [site]
      rule: Host(`{{$site}}`) && PathPrefix(`/.hydrastore/`)
      middlewares: [buffer-form, retry-next-node]
      service: hydrastore
    checks:
      entryPoints: [checks]
      rule: Path(`/v1/forward-auth`)
      middlewares: [filter-cookies, retry-next-node]
      service: hydrastore

  middlewares:
    # Limits for each client address, which traefik.yaml applies to every router of the site. Each router counts
    # separately. Behind a CDN, or if thousands of users share an address, raise them.
    limit-rate:
      rateLimit: {average: 500, period: 1s, burst: 1000, sourceCriterion: &client {ipStrategy: {ipv6Subnet: 64}}}
    limit-concurrency:
      inFlightReq: {amount: 2048, sourceCriterion: *client} # the default criterion is the host, which all clients share
    # Remove identity headers sent by the client, with hyphens or underscores.
    strip-identity:
      headers:
        customRequestHeaders:
          {Remote-User: "", Remote-Groups: "", Remote-Email: "", Remote-Name: "",
           Remote_User: "", Remote_Groups: "", Remote_Email: "", Remote_Name: ""}
    deny:
      ipAllowList: {sourceRange: [255.255.255.255]}
    strip-cookies:
      headers:
        customRequestHeaders: {Cookie: "", Authorization: ""}
    preflight:
      headers:
        accessControlAllowOriginList: ["https://app.example"]
        accessControlAllowCredentials: true
        accessControlAllowMethods: [GET, POST, PUT, PATCH, DELETE]
        accessControlAllowHeaders: [Authorization, Content-Type]
    # Read a form completely, so that a slow client holds no connection to a node.
    buffer-form:
      buffering: {maxRequestBodyBytes: 32768}
    # Try the next node if one is unreachable. A request that reached a node is never retried.
    retry-next-node:
      retry: {attempts: 3}
    # Hydrastore returns Cookie and Authorization without its own keys. The site receives only those.
    filter-cookies:
      headers:
        customRequestHeaders: {Sec-Hydrastore-Filter-Cookies: "1"}
    hydrastore:
      forwardAuth: &check
        address: http://127.0.0.1:8081/v1/forward-auth?redirect=true
        authResponseHeaders: [Remote-User, Remote-Groups, Remote-Email, Remote-Name, Cookie, Authorization]
        preserveLocationHeader: true # otherwise a relative redirect leads to the address above
    hydrastore-admin:
      forwardAuth:
        <<: *check
        address: http://127.0.0.1:8081/v1/forward-auth?redirect=true&group=site-admins
    hydrastore-optional:
      forwardAuth:
        <<: *check
        address: http://127.0.0.1:8081/v1/forward-auth?redirect=true&optional=true

  services:
    site:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:8000"}]
    hydrastore:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:8700"}, {url: "http://127.0.0.1:8710"}, {url: "http://127.0.0.1:8720"}]
        healthCheck: {path: /readyz, interval: 1s, timeout: 1s}
