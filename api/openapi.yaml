openapi: 3.0.3
info:
  title: Hydrastore
  version: "1"
  description: |
    A clustered store for login sessions. Every node serves every route, so any load balancer can be used.

    **Keys.** A session key is returned once, in the response that issues it. Send it in `Authorization: Bearer KEY` or,
    if the operator has set a cookie name, in that cookie. Never put it in a URL. A request that uses the cookie and is
    not a GET must be same-origin (`Sec-Fetch-Site: same-origin`, or an `Origin` with this host); otherwise the response
    is 403.

    **Reads** are linearizable: they see every write that any node acknowledged before the read began.
    `consistency=local` reads only the memory of the receiving node, and the response reports the `Age` of the data.
    `min_index` waits until the node has applied that index. Pass the `Hydrastore-Index` of a write to read that write
    at any node without contacting the leader.

    **Errors** are problem documents (RFC 9457) with a stable `code`. 503 means that the request was not applied: retry
    at any node after `Retry-After`. 504 `outcome_unknown` means that the write may have been applied.

    **Every response** has `Cache-Control: no-store` and `X-Request-Id`. The server echoes the request's id if it has at
    most 128 letters, digits, `.`, `_` and `-` and does not look like a key. Otherwise it generates one.

    **HEAD** is supported wherever `GET` is.

    **Limits.** A body has at most 64 KiB: 16 KiB for a login without a session key, and 1 MiB on the operator socket.
    The headers have at most 16 KiB in total. If a key is required, the server verifies it before it reads the body.
    Unknown query parameters, unknown or repeated JSON members and unexpected bodies return 400 and are named in the
    error. Times are RFC 3339 in UTC with milliseconds. Durations are numbers of seconds with millisecond precision.
servers:
  - url: /
security:
  - bearer: []
  - cookie: []
tags:
  - name: session
    description: The current session, whose key is sent with the request.
  - name: sessions
    description: Sessions selected by id, user or filter.
  - name: users
    description: Users and their roles. Reads require role `readonly`, and changes role `admin`.
  - name: policies
    description: Named sets of timeouts and rules for sessions. Reads require role `readonly`, changes `admin`.
  - name: applications
    description: Applications that store sessions over the Redis protocol. Reads require `readonly`, changes `admin`.
  - name: cluster
    description: Membership, backup and migration. The status requires `readonly`, a backup `backup`, the rest `admin`.
  - name: service
    description: Health checks, metrics and this document. No key is required.

paths:
  /v1/sessions:
    post:
      operationId: login
      tags: [sessions]
      summary: Log in
      description: |
        Creates a session and returns its key. The key is never returned again. With `password`, any client may log in
        as the named user. Without `password` the request is a trusted login and requires role `service` or `admin`.

        A retry with the same `Idempotency-Key` creates no second session. It returns the first session *with a new key*
        and revokes the first key. Failed logins are counted across all nodes, by user and address and by address alone
        (IPv6: by /64). After too many, the response is 429 for some time. If cookies are enabled, a same-origin request
        also gets the key in a cookie; that key is valid only as the cookie of this host.

        With `permanent` the login creates an API key. It replaces no session, inherits no attributes and sets no
        cookie.

        A login that carries the key of an earlier session replaces that session atomically. If the earlier session is
        anonymous or belongs to the same user, the new session inherits its attributes; those in the request take
        precedence. The earlier key is the caller's key, or the key that a service sends in `Hydrastore-Session`. The
        key of a service or admin that logs in another user only authenticates the caller. A permanent session is never
        replaced, so a client can send its API key with a login.

        Users may supply `attributes` and `sealed_attributes` only if the policy has `attributes_write: bearer`;
        otherwise the response is 403. A service may always supply them; with a `password` it must also send its own
        key. Attributes that users could write are not inherited by a session whose policy lets only services write.
      security:
        - {}
        - bearer: []
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/ReplacedKey"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LoginRequest"}
            examples:
              password: {value: {user: ada, password: correct horse battery staple}}
              anonymous: {value: {anonymous: true, attributes: {cart: [17]}}}
              service: {value: {user: ada, client_ip: 203.0.113.7, attributes: {cart: [17, 4]}}}
      responses:
        "201":
          description: The new session and its key.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
            ETag: {$ref: "#/components/headers/ETag"}
            Location: {$ref: "#/components/headers/Location"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuedSession"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/LoginConflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}
    get:
      operationId: listSessions
      tags: [sessions]
      summary: List active sessions
      description: |
        Returns sessions in order of creation, or newest first with `newest=true`. Permanent sessions are listed
        separately, with `permanent=true`. A caller without role `readonly` must filter by its own user.
      parameters:
        - $ref: "#/components/parameters/FilterUser"
        - $ref: "#/components/parameters/FilterUserPrefix"
        - $ref: "#/components/parameters/FilterClientIP"
        - $ref: "#/components/parameters/FilterPolicy"
        - $ref: "#/components/parameters/FilterIdleLongerThan"
        - $ref: "#/components/parameters/FilterPermanent"
        - $ref: "#/components/parameters/FilterApplication"
        - name: newest
          in: query
          description: List the newest session first. Use the same value for all pages of a list.
          schema: {type: boolean, default: false}
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Cursor"
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/SessionPageResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: revokeSessions
      tags: [sessions]
      summary: Revoke all sessions that match a filter
      description: |
        Revokes exactly the sessions that a list with the same filters would return at one point in time, and responds
        when all are revoked. Requires either at least one filter or `all=true`. With a filter that names only a user,
        the request acts as `DELETE /v1/users/{user}/sessions`, which also ends the user's site keys and setup link.
        If the request timeout ends after some sessions were revoked, the response is `outcome_unknown`, and a
        repetition continues.
      parameters:
        - $ref: "#/components/parameters/FilterUser"
        - $ref: "#/components/parameters/FilterUserPrefix"
        - $ref: "#/components/parameters/FilterClientIP"
        - $ref: "#/components/parameters/FilterPolicy"
        - $ref: "#/components/parameters/FilterIdleLongerThan"
        - $ref: "#/components/parameters/FilterPermanent"
        - $ref: "#/components/parameters/FilterApplication"
        - name: all
          in: query
          description: |
            Revoke every session that is not permanent. With node-local sessions, only those of the receiving node.
          schema: {type: boolean}
      responses:
        "200": {$ref: "#/components/responses/RevokedResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session:
    get:
      operationId: check
      tags: [session]
      summary: Validate a session key
      description: |
        Returns the session with its roles and attributes. The request counts as a use and resets the idle timeout.
        Unknown, expired, revoked and malformed keys all return the same 401.

        A `local` read counts as a use only with `touch=true`, and then it needs the leader like any other read. A
        `min_index` read never counts as a use.
      parameters:
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
        - name: touch
          in: query
          description: "`false` reads the session without extending it."
          schema: {type: boolean}
        - name: max_auth_age
          in: query
          description: |
            Maximum age of `auth_time`, in seconds. If the authentication is older, the response is 401 `reauthenticate`
            and the request does not count as a use.
          schema: {type: number, format: double, minimum: 0.001, maximum: 315360000}
        - name: second_factor
          in: query
          description: |
            `true` requires that the authentication at `auth_time` included a second factor. Otherwise the response is
            401 `reauthenticate`, or 403 if the user has no second factor.
          schema: {type: boolean}
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/CheckedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: logout
      tags: [session]
      summary: Log out
      description: Revokes the current session. Returns 204 for an invalid key, too.
      parameters:
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/forward-auth:
    get:
      operationId: forwardAuth
      tags: [session]
      summary: Authorize a request for a reverse proxy
      description: |
        nginx (`auth_request`), Traefik, Caddy, HAProxy and Envoy call this route before each request to a protected
        site. `deploy/forward-auth` has a configuration for each of them.

        The proxy forwards the request's headers. The key is read from the session cookie or, if that holds no
        valid key, from `Authorization: Bearer`. It must have been issued for the site whose host name is in
        `X-Forwarded-Host` or, without that header, in `Host`. An anonymous session returns 401. The request counts as a
        use, like `GET /v1/session`.

        For Envoy's `path_prefix`, the original path and query may follow this path. Such a request takes no
        parameters and behaves like `status=200&redirect=true`.

        All methods are equivalent. The request body is not read, and no response has a body. A 400 response describes
        the invalid parameter in the header `Hydrastore-Problem`.
      parameters:
        - name: role
          in: query
          description: Return 403 unless the session has the permissions of this role.
          schema: {type: string, enum: [user, service, readonly, helpdesk, backup, admin]}
        - name: group
          in: query
          description: Return 403 unless the user is in one of these groups, which are separated by commas.
          schema: {type: string}
        - name: policy
          in: query
          description: Return 403 unless the session has this policy.
          schema: {type: string}
        - name: max_auth_age
          in: query
          description: |
            Maximum age of `auth_time`, in seconds. If the authentication is older, the user is treated as not logged
            in.
          schema: {type: number, format: double, minimum: 0.001, maximum: 315360000}
        - name: second_factor
          in: query
          description: |
            `true` requires that the authentication included a second factor. Otherwise the user must log in again, or
            gets 403 without an enrolled factor.
          schema: {type: boolean}
        - name: redirect
          in: query
          description: |
            `true` redirects browsers to the `login` page instead of returning 401. Without `login`, it also redirects
            them to Hydrastore's page "Access denied" instead of returning 403. Requests from scripts are never
            redirected. Do not use it with nginx, which turns a redirect into a 500.
          schema: {type: boolean}
        - name: login
          in: query
          description: |
            Path of the login page on the protected site. Default: Hydrastore's page (`api.pages.prefix`). The page
            receives the requested address as `return_to`, and `max_auth_age` if that caused the redirect.
          schema: {type: string}
        - name: optional
          in: query
          description: |
            `true` also authorizes requests without a session, with empty identity headers. This requires an
            `X-Forwarded-Uri` whose path has no dot segment, empty segment, encoded slash, backslash, control character
            or double encoding. It cannot be combined with a parameter that restricts access.
          schema: {type: boolean}
        - name: status
          in: query
          description: Status of a successful response. Envoy accepts only 200.
          schema: {type: string, enum: ["204", "200"]}
      responses:
        "200":
          description: Authorized, with `status=200`. Has the same headers as 204 and no body.
        "204":
          description: Authorized.
          headers:
            Remote-User:
              description: |
                The user name in percent-encoded UTF-8. ASCII letters, digits and `-_.~$&+:=@` are not encoded.
              schema: {type: string}
            Remote-Groups:
              description: The user's groups, each encoded like `Remote-User`, separated by commas; possibly empty.
              schema: {type: string}
            Remote-Email:
              description: The user's e-mail address in UTF-8; possibly empty.
              schema: {type: string}
            Remote-Name:
              description: The user's full name in UTF-8, from an identity provider; possibly empty.
              schema: {type: string}
            Authorization:
              description: |
                The request's header, unless it holds a key of Hydrastore. Present only with `Cookie`. The proxy sends
                it to the site instead of the original header.
              schema: {type: string}
            Hydrastore-Remove-Authorization:
              description: "`1` if `Authorization` was withheld, for proxies that cannot replace a header by none."
              schema: {type: string}
            Cookie:
              description: |
                The request's cookies without those of Hydrastore; possibly empty. Present only if the request has
                `Sec-Hydrastore-Filter-Cookies: 1`. The proxy sends it to the site instead of the original header.
              schema: {type: string}
        "302":
          description: The user is not logged in or lacks permission, and `redirect=true` is set.
          headers:
            Location: {description: The login page or the page "Access denied"., schema: {type: string}}
        "400": {description: The proxy's configuration uses an invalid parameter.}
        "401":
          description: |
            The user is not logged in, the authentication is older than `max_auth_age`, or a site key is suspended.
          headers:
            WWW-Authenticate: {description: "`Basic` for a program that can use a site key, or `Bearer`.", schema: {type: string}}
            Location: {description: "The login page, if `redirect=true` would redirect to it.", schema: {type: string}}
        "403":
          description: The session lacks the required group, role or policy.
          headers:
            Location: {description: "The page that `redirect=true` would redirect to.", schema: {type: string}}
        "503":
          description: The node cannot validate the session now. Retry at another node.
          headers:
            Retry-After: {$ref: "#/components/headers/RetryAfter"}
        default: {description: Internal server error.}

  /v1/session/touch:
    post:
      operationId: touch
      tags: [session]
      summary: Keep the session alive
      description: |
        A keep-alive (tickle) resets the idle timeout but is not user activity, so it does not reset the inactivity
        timeout. If the policy has `no_tickle`, it resets no timeout. `prompt` in the response reports whether to warn
        the user about inactivity. The request has no body.
      parameters:
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
      responses:
        "200": {$ref: "#/components/responses/CheckedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session/rotate:
    post:
      operationId: rotate
      tags: [session]
      summary: Rotate the session key
      description: |
        Returns a new key for the session, which also gains any roles that its user has gained. The request has no body.

        The old key stays valid for the policy's `rotate_grace_s`, and every rotation with it in that period returns the
        same new key. If the session gains a role, the old key expires immediately. Using one of the last 16 superseded
        keys after its grace period revokes the session; the response is the same as for an unknown key.

        A device-bound session returns 403 with field `device`. It gets its next key only from `/v1/device/refresh`.
      parameters:
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
      responses:
        "200": {$ref: "#/components/responses/IssuedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "429": {$ref: "#/components/responses/Throttled"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/device/register:
    post:
      operationId: bindDevice
      tags: [session]
      summary: Bind a session to a device
      description: |
        For applications that manage their own cookie; see `docs/device-bound.md`. No key is required: the proof signs
        the `device_registration` challenge of a login. Returns the session's next key. Each key of a bound session
        expires shortly after its cookie, whose lifetime is `cookie_max_age_s`. The request has no body.
      parameters:
        - $ref: "#/components/parameters/DeviceProof"
      responses:
        "200": {$ref: "#/components/responses/IssuedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/device/refresh:
    post:
      operationId: refreshDevice
      tags: [session]
      summary: Refresh the key of a device-bound session
      description: |
        No key is required. If the proof is missing or signs no valid challenge, the response is 403 with the header
        `Secure-Session-Challenge`. Forward both to the browser, which signs the challenge and retries. 401 means that
        the session no longer exists or that the proof is from another device. The current key stays valid until it
        expires. The request has no body.
      parameters:
        - name: session
          in: query
          description: The session id. Required.
          schema: {type: string}
        - $ref: "#/components/parameters/DeviceProof"
      responses:
        "200": {$ref: "#/components/responses/IssuedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/DeviceChallenge"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session/reauthenticate:
    post:
      operationId: reauthenticate
      tags: [session]
      summary: Reauthenticate the session's user
      description: |
        Verifies the user's password. A service that sends its user's key may omit the password. Updates `auth_time` and
        returns a new key. The old key expires immediately.
      parameters:
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Credentials"}
            examples:
              password: {value: {password: correct horse battery staple}}
              service: {value: {}}
      responses:
        "200": {$ref: "#/components/responses/IssuedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "#/components/responses/Throttled"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session/delegate:
    post:
      operationId: delegate
      tags: [session]
      summary: Create a delegated session
      description: |
        Creates a session for an agent or command-line tool that acts for the user. It has its own key and appears in
        lists under its `label`. It is revoked atomically with the current session, its `parent_id`. It has no role that
        the parent lacks and starts without attributes. It inherits the parent's `audience` and current `auth_time`, but
        no later reauthentication. Delegated and device-bound sessions cannot delegate. Only the user's memory quota
        counts delegated sessions; a parent has at most 64.
      parameters:
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Delegation"}
            examples:
              script: {value: {label: backup script}}
      responses:
        "201":
          description: The delegated session and its key.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
            ETag: {$ref: "#/components/headers/ETag"}
            Location: {$ref: "#/components/headers/Location"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuedSession"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "#/components/responses/Throttled"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session/attributes:
    patch:
      operationId: patchAttributes
      tags: [session]
      summary: Update the session's attributes
      description: |
        A merge patch of top-level members: `null` deletes a member, and any other value replaces it. The request counts
        as a use. The policy's `attributes_write` determines which callers may write.

        Under the policy `tokenizer`, the attribute `credentials` of a user with a local password is sealed, here and at
        login, as if it were in `sealed_attributes` (setting `encryption.seal_credentials`). Returns 409 if
        `encryption.passphrase` is not set.
      parameters:
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AttributePatch"}
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/AttributePatch"}
      responses:
        "200": {$ref: "#/components/responses/CheckedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "412": {$ref: "#/components/responses/VersionMismatch"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session/sealed_attributes:
    patch:
      operationId: sealAttributes
      tags: [session]
      summary: Update the session's encrypted attributes
      description: |
        Like a patch of `attributes`, but the values are stored encrypted, also in backups and on disk. They are
        returned as `sealed_attributes`, only to the holder of the session's key and to services. An attribute is either
        sealed or plain, depending on the last patch that set it. Returns 409 unless all nodes have the same
        `encryption.passphrase`.
      parameters:
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AttributePatch"}
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/AttributePatch"}
      responses:
        "200": {$ref: "#/components/responses/CheckedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "412": {$ref: "#/components/responses/VersionMismatch"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/sessions/{id}:
    parameters:
      - name: id
        in: path
        required: true
        description: 26 lower-case characters of Crockford's base 32.
        schema: {type: string}
    get:
      operationId: getSession
      tags: [sessions]
      summary: Get a session
      description: >-
        For the session's user and the roles `readonly`, `helpdesk` and `admin`; other callers get 404.
        Never counts as a use.
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/CheckedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: revokeSession
      tags: [sessions]
      summary: Revoke a session
      description: |
        For the session's user and the roles `helpdesk` and `admin`; other callers get 404. `helpdesk` gets 403 for a
        user with any role other than `user`.
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/identity/logout:
    post:
      operationId: logoutIdentity
      tags: [sessions]
      summary: Revoke sessions after a logout at an identity provider
      description: |
        For services and admins that receive the provider's logout notification. With `sid`, revokes the sessions that
        were created with it; otherwise all sessions of the `subject`. The provider can also notify Hydrastore directly
        at `POST /backchannel-logout`. A service reaches only the sessions that services have created under its
        policies.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/IdentityLogout"}
      responses:
        "200": {$ref: "#/components/responses/RevokedResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/users/{user}/sessions:
    parameters:
      - $ref: "#/components/parameters/UserName"
    get:
      operationId: listUserSessions
      tags: [sessions]
      summary: List a user's active sessions
      description: For the user and the roles `readonly`, `helpdesk` and `admin`.
      parameters:
        - $ref: "#/components/parameters/FilterPermanent"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Cursor"
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/SessionPageResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: revokeUserSessions
      tags: [sessions]
      summary: Revoke a user's sessions
      description: |
        For the user and role `admin`, and for role `helpdesk` if the user has no role other than `user`.
        Atomically revokes all sessions that the list returns, and node-local sessions of other
        nodes. `permanent=true` revokes the permanent sessions instead. Both forms revoke site keys.
      parameters:
        - $ref: "#/components/parameters/FilterPermanent"
        - name: except
          in: query
          description: "`current` keeps the current session. It is invalid if that would end with its parent."
          schema: {type: string, enum: [current]}
      responses:
        "200": {$ref: "#/components/responses/RevokedResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/events:
    get:
      operationId: events
      tags: [sessions]
      summary: Subscribe to session events
      description: |
        For the roles `service`, `readonly`, `helpdesk` and `admin`.
        The response is an unbounded stream of server-sent events. Each has its `event` as the
        name and an `Event` as the data. `docs/events.md` shows how a proxy uses the stream to cache validations.

        The stream starts with `ready` and then delivers each change once, in order. With `state=true` it starts with
        `reset`, one `session` event for each active session, and `ready`. To resume at any node, send the id of the
        last received event as `Last-Event-ID`. If the later events are no longer retained, the stream starts with
        `reset` and the current state.

        Every two seconds the server sends a heartbeat comment such as `: 2026-03-01T09:30:00.120Z`. All changes
        acknowledged before that time have been delivered. After six seconds without a heartbeat the subscriber should
        switch to another node. Before a node closes the stream, it sends the event `end` with a `Problem` as its data.

        Services receive events for the sessions that they may validate, without addresses and user agents. A stream
        closes when its key expires or is revoked. An open stream counts as one use of its key per minute.
      parameters:
        - name: state
          in: query
          description: Start with the current state. Ignored if the stream can resume from `Last-Event-ID`.
          schema: {type: boolean}
        - name: Last-Event-ID
          in: header
          description: The id of the last received event, or the `Hydrastore-Index` of an earlier response.
          schema: {type: string, minLength: 1, maxLength: 128}
      responses:
        "200":
          description: The event stream.
          content:
            text/event-stream:
              schema: {type: string}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/users:
    get:
      operationId: listUsers
      tags: [users]
      summary: List users
      description: Returns users sorted by name.
      parameters:
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Cursor"
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200":
          description: A page of users.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
            Age: {$ref: "#/components/headers/Age"}
            Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserPage"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    post:
      operationId: createUser
      tags: [users]
      summary: Create a user
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewUser"}
      responses:
        "201":
          description: The new user.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
            ETag: {$ref: "#/components/headers/ETag"}
            Location: {$ref: "#/components/headers/Location"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/User"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/users/{user}:
    parameters:
      - $ref: "#/components/parameters/UserName"
    get:
      operationId: getUser
      tags: [users]
      summary: Get a user
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/UserResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    patch:
      operationId: updateUser
      tags: [users]
      summary: Update a user
      description: |
        Omitted members are unchanged. A new password revokes the user's sessions except the caller's API session
        (permanent ones only with `revoke_permanent`) and, unless it is the caller's own, resets the login throttle.
        Disabling a user revokes all sessions. If the user has a session but is known only to a service or a directory,
        the request creates an account, so that the user can be disabled.

        Requires role `admin`, except that users may change their own password with `current_password`. Disabling or
        demoting the last enabled admin returns 409.
      parameters:
        - $ref: "#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/UserChange"}
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/UserChange"}
      responses:
        "200": {$ref: "#/components/responses/UserResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "412": {$ref: "#/components/responses/VersionMismatch"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: deleteUser
      tags: [users]
      summary: Delete a user and revoke the user's sessions
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/users/{user}/second_factors:
    parameters:
      - $ref: "#/components/parameters/UserName"
    delete:
      operationId: resetSecondFactors
      tags: [users]
      summary: Remove a user's second factors
      description: |
        Removes the TOTP secret, passkeys and recovery codes of a user who has lost them. The user may exist only in a
        directory. Sessions are kept. Requires role `admin`. 404 if the user has no second factor.
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/users/{user}/setup_link:
    parameters:
      - $ref: "#/components/parameters/UserName"
    post:
      operationId: issueSetupLink
      tags: [users]
      summary: Issue a one-time link for a password or the first second factor
      description: |
        The link opens a login page, works once, expires after 24 hours and invalidates the user's earlier one. A link
        for a password needs an account, and also enrolls a second factor if a policy requires one. Requires role
        `admin`. 409 if the login pages are off, or a second factor is requested for a user who has one.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SetupSteps"}
      responses:
        "200":
          description: The link. It is not shown again.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SetupLink"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/users/{user}/history:
    parameters:
      - $ref: "#/components/parameters/UserName"
    get:
      operationId: userHistory
      tags: [users]
      summary: Get a user's audit events
      description: |
        Requires role `readonly`. Returns events from the receiving node's audit log, newest first; `audit.file` must
        name a file. One request scans a bounded part of the log, so a page may be short or empty and still have a
        `next_cursor`.
      parameters:
        - name: session_id
          in: query
          description: Return only events of this session.
          schema: {type: string}
        - name: event
          in: query
          description: Return only events of this type, such as `login_failed`, and those of the type `gap`.
          schema: {type: string}
        - name: since
          in: query
          description: Return only events at or after this time, in the format of RFC 3339.
          schema: {type: string}
        - name: until
          in: query
          description: Return only events before this time, in the format of RFC 3339.
          schema: {type: string}
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Cursor"
      responses:
        "200":
          description: A page of events.
          headers:
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/History"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/activity:
    get:
      operationId: activity
      tags: [cluster]
      summary: Get login and logout counts of the last day
      description: |
        Requires role `readonly`. Returns cluster-wide counts in ten-minute steps, at most since the cluster was created
        or restored.
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200":
          description: The counts.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
            Age: {$ref: "#/components/headers/Age"}
            Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Activity"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/throttle:
    delete:
      operationId: unlock
      tags: [users]
      summary: Reset the login throttle of a user or an address
      description: |
        Resets the failed-login counters of `user` for all addresses, or those of `client_ip` and its subnet for all
        users. Specify exactly one of them. Requires role `helpdesk`. A password that an admin sets for another user
        also resets that user's counters. Without role `admin`, a user must have no role other than `user` and can be
        unlocked once in 30 minutes, and an address keeps the counters of single users.
      parameters:
        - name: user
          in: query
          description: The user name. The user may exist only in a directory.
          schema: {type: string}
        - name: client_ip
          in: query
          schema: {type: string}
      responses:
        "200":
          description: The counters were reset.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Unlocked"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/policies:
    get:
      operationId: listPolicies
      tags: [policies]
      summary: List policies
      description: Returns all policies, sorted by name. There are at most 256, so the list has one page.
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200":
          description: All policies.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
            Age: {$ref: "#/components/headers/Age"}
            Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PolicyPage"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/policies/{name}:
    parameters:
      - name: name
        in: path
        required: true
        schema: {type: string}
    get:
      operationId: getPolicy
      tags: [policies]
      summary: Get a policy
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/PolicyResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    put:
      operationId: putPolicy
      tags: [policies]
      summary: Create or replace a policy
      description: |
        Omitted members get their defaults. New timeouts apply to active sessions immediately. Expired sessions stay
        expired.
      parameters:
        - $ref: "#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PolicySettings"}
      responses:
        "200": {$ref: "#/components/responses/PolicyResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "412": {$ref: "#/components/responses/VersionMismatch"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}
    patch:
      operationId: patchPolicy
      tags: [policies]
      summary: Update a policy
      description: |
        Omitted members are unchanged. New timeouts apply to active sessions immediately. Expired sessions stay expired.
      parameters:
        - $ref: "#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PolicySettings"}
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/PolicySettings"}
      responses:
        "200": {$ref: "#/components/responses/PolicyResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "412": {$ref: "#/components/responses/VersionMismatch"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: deletePolicy
      tags: [policies]
      summary: Delete an unused policy
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/policies/{name}/preview:
    parameters:
      - name: name
        in: path
        required: true
        schema: {type: string}
    post:
      operationId: previewPolicy
      tags: [policies]
      summary: Preview a policy update
      description: A dry run of `PATCH /v1/policies/{name}`, with the same body and errors. It changes nothing.
      parameters:
        - $ref: "#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PolicySettings"}
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/PolicySettings"}
      responses:
        "200":
          description: The resulting policy and the effect on its sessions.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PolicyPreview"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "412": {$ref: "#/components/responses/VersionMismatch"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/applications:
    get:
      operationId: listApplications
      tags: [applications]
      summary: List applications
      description: Returns all applications, sorted by name.
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200":
          description: All applications.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
            Age: {$ref: "#/components/headers/Age"}
            Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ApplicationPage"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    post:
      operationId: createApplication
      tags: [applications]
      summary: Create an application
      description: |
        Creates the application's service account and a permanent key for its keyspace. The key is returned once. It is
        the password in the URL that the application's session library uses: `redis://NAME:KEY@HOST:8703`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewApplication"}
            examples:
              shop: {value: {name: shop}}
      responses:
        "201": {$ref: "#/components/responses/IssuedApplicationResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/applications/{name}:
    parameters:
      - $ref: "#/components/parameters/ApplicationName"
    get:
      operationId: getApplication
      tags: [applications]
      summary: Get an application
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/ApplicationResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    patch:
      operationId: updateApplication
      tags: [applications]
      summary: Update an application
      description: Omitted members are unchanged. Active sessions are kept.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ApplicationChange"}
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/ApplicationChange"}
      responses:
        "200": {$ref: "#/components/responses/ApplicationResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: deleteApplication
      tags: [applications]
      summary: Delete an application
      description: |
        Revokes the application's keys and sessions, and deletes its account. After an error, retry the request to
        finish the deletion.
      responses:
        "200": {$ref: "#/components/responses/RevokedResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/applications/{name}/lookup:
    parameters:
      - $ref: "#/components/parameters/ApplicationName"
    post:
      operationId: findApplicationSession
      tags: [applications]
      summary: Find an application's session by its cookie
      description: |
        It changes nothing. The cookie is in the body because it opens the session. The response contains neither the
        cookie, nor the name or a value of a key. The history is that of the receiving node's audit log.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CookieQuery"}
      responses:
        "200":
          description: The stored keys, if any, and their events.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SessionLookup"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/applications/{name}/keys:
    parameters:
      - $ref: "#/components/parameters/ApplicationName"
    post:
      operationId: issueApplicationKey
      tags: [applications]
      summary: Issue another key for an application
      description: |
        Earlier keys stay valid until they are revoked. They are permanent sessions of the application's account.
      responses:
        "201": {$ref: "#/components/responses/IssuedApplicationResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/applications/{name}/survey:
    parameters:
      - $ref: "#/components/parameters/ApplicationName"
    get:
      operationId: surveyApplication
      tags: [applications]
      summary: Describe a sample of an application's keys
      description: |
        Groups at most 10,000 keys by the shape of their names. If no user is recognised, it proposes the settings that
        find them. The response contains no value and no session id.
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/KeySurveyResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/limits:
    get:
      operationId: getLimits
      tags: [policies]
      summary: Get the cluster-wide limits
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/LimitsResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}
    patch:
      operationId: patchLimits
      tags: [policies]
      summary: Update the cluster-wide limits
      description: "Omitted members are unchanged. Lowering a limit revokes no session: limits are enforced at login."
      parameters:
        - $ref: "#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LimitsChange"}
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/LimitsChange"}
      responses:
        "200": {$ref: "#/components/responses/LimitsResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "412": {$ref: "#/components/responses/VersionMismatch"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster:
    get:
      operationId: clusterStatus
      tags: [cluster]
      summary: Get the cluster status as the receiving node sees it
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200":
          description: Members, leader and indexes.
          headers:
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterStatus"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/members:
    post:
      operationId: addMember
      tags: [cluster]
      summary: Add a node to the cluster
      description: The node must be waiting to join. It joins as a non-voter and is promoted when it has caught up.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewMember"}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/members/{id}:
    delete:
      operationId: removeMember
      tags: [cluster]
      summary: Remove a node from the cluster
      description: Returns 409 if the cluster would lose its quorum.
      parameters:
        - name: id
          in: path
          required: true
          description: The node id, as in the list of members.
          schema: {type: string}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/leader:
    post:
      operationId: transferLeadership
      tags: [cluster]
      summary: Transfer the leadership
      description: Transfers the leadership to the named voter, or to an up-to-date one.
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LeaderTransfer"}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/repair:
    post:
      operationId: repairLog
      tags: [cluster]
      summary: Repair the log in Redis or DynamoDB
      description: |
        Operator socket only. Replaces a log that this server cannot read with the data in this server's memory. Changes
        that this server has not applied are lost, and earlier indexes return 409 `history_mismatch`. Returns 409 if the
        log is readable or not in Redis or DynamoDB, if this server has no data, or if another server may still be using
        the log.
      parameters:
        - name: force
          in: query
          description: Repair the log even if another server has used it in the last minute or is writing a snapshot.
          schema: {type: boolean}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/reseal:
    post:
      operationId: reseal
      tags: [cluster]
      summary: Re-encrypt sealed values with the current passphrase
      description: |
        Processes one page of sessions; repeat with `next_cursor` until it is null. When `left` is 0, the earlier
        passphrases can be removed from `encryption.previous_passphrases`. With an external storage backend `left` is
        null. There they can be removed when all nodes have the new passphrase and a pass over all pages re-encrypts 0
        values.
      parameters:
        - $ref: "#/components/parameters/Cursor"
      responses:
        "200":
          description: The result for this page.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Resealed"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/backup:
    get:
      operationId: backup
      tags: [cluster]
      summary: Back up the cluster
      description: |
        For operators and the roles `backup` and `admin`.
        The file contains everything that was acknowledged before the request, and the cluster
        keeps serving. The first line records when and where the backup was made. The last 32 bytes are the SHA-256 of
        all preceding bytes; a file without them is truncated.

        The file contains hashes of keys and passwords, and sealed attributes. Values written over the Redis protocol
        can contain valid session ids. The content is encrypted and authenticated with the node's current encryption
        key, if there is one. The audit log records `backup_started`.
      responses:
        "200":
          description: The backup file.
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/restore:
    post:
      operationId: restore
      tags: [cluster]
      summary: Restore the cluster from a backup
      description: |
        Operator socket only. Replaces all data of the cluster. The node reads and verifies the whole file before it
        changes anything. The cluster then rejects requests until the restore is complete. Repeat an interrupted
        restore. Afterwards, indexes from before the restore return 409 `history_mismatch`.
      parameters:
        - name: sessions
          in: query
          description: |
            Required. `keep` restores the backup's sessions, including those revoked since. `drop` omits them, except
            application keys.
          schema: {$ref: "#/components/schemas/RestoredSessions"}
        - name: extend
          in: query
          description: |
            Add the age of the backup to all session deadlines. Otherwise it counts as idle time, and a backup that is
            dated in the future is rejected.
          schema: {type: boolean}
        - name: migration
          in: query
          description: |
            Used by `hydrastore migrate`. `check` verifies the file and the preconditions of a migration, and changes
            nothing. `import` loads the data; the cluster serves after the step `finish`. Returns 409 `already_exists`
            if this migration has already finished.
          schema: {$ref: "#/components/schemas/RestoreMigration"}
        - name: replace
          in: query
          description: "With `migration`: discard the cluster's data. Otherwise the cluster must be empty."
          schema: {type: boolean}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: A summary of the restored data.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Restored"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/cluster/migration:
    get:
      operationId: getMigration
      tags: [cluster]
      summary: Get the migration state
      description: Operator socket only, like all migration routes. `hydrastore migrate` uses them.
      responses:
        "200":
          description: The migration state.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Migration"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

    post:
      operationId: stepMigration
      tags: [cluster]
      summary: Run a migration step
      description: |
        1. `close`: the source cluster stops serving, and its data no longer changes.
        2. Its backup is restored into the target cluster with `migration=import`.
        3. `leave`: the source records that `target` has the sessions. It will not reopen automatically.
        4. `finish`: the target cluster starts serving.

        `open` aborts the migration and resumes serving; with `number`, only if the cluster has not been closed again
        since. With `force` it also opens a migrated cluster, with its old data, and a restoring cluster, empty.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MigrationStep"}
      responses:
        "200":
          description: The migration state after the step.
          headers:
            Hydrastore-Index: {$ref: "#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Migration"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /:
    get:
      operationId: index
      tags: [service]
      summary: List what this listener serves
      description: |
        Redirects to the console if this listener serves it. The status does not depend on the node's health: point
        health checks at `/readyz`.
      security: []
      responses:
        "200":
          description: This listener does not serve the console.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ServiceIndex"}
        "302":
          description: This listener serves the console.
          headers:
            Location: {description: "`/console`", schema: {type: string}}
        default: {$ref: "#/components/responses/AnyProblem"}

  /livez:
    get:
      operationId: livez
      x-unknown-parameters-ignored: true
      tags: [service]
      summary: Liveness check
      description: "`HEAD` and `OPTIONS` return the same status. Unknown query parameters are ignored."
      security: []
      responses:
        "200": {$ref: "#/components/responses/HealthResponse"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /readyz:
    get:
      operationId: readyz
      x-unknown-parameters-ignored: true
      tags: [service]
      summary: Readiness check
      description: |
        Returns 200 if a linearizable read would succeed within the request timeout. Returns 503 while the node is
        starting, catching up, not yet a voter or draining, or has had no leader for longer than that timeout.

        `HEAD` and `OPTIONS` return the same status. So do `OPTIONS /` and `OPTIONS *`, which load balancers send if no
        path is configured. Unknown query parameters are ignored.
      security: []
      parameters:
        - name: for
          in: query
          description: |
            `local` checks readiness for local reads only. They work without a leader until the data is too stale.
          schema: {type: string, enum: [local]}
      responses:
        "200": {$ref: "#/components/responses/HealthResponse"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /metrics:
    get:
      operationId: metrics
      tags: [service]
      summary: Get Prometheus metrics
      description: |
        A node serves five scrapes a second after a burst of 20, for at most 10 seconds each. Further ones take turns by
        client, or get 503. With `api.admin_listen`, `api.listen` responds with 404.
      security: []
      responses:
        "200":
          description: The node's metrics.
          content:
            text/plain:
              schema: {type: string}
        default: {$ref: "#/components/responses/AnyProblem"}

  /openapi.yaml:
    get:
      operationId: openAPI
      tags: [service]
      summary: Get this document
      security: []
      responses:
        "200":
          description: This document.
          content:
            application/yaml: {}
        default: {$ref: "#/components/responses/AnyProblem"}

components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      description: A session key.
    cookie:
      type: apiKey
      in: cookie
      name: __Host-session
      description: A session key. Disabled unless the operator sets a cookie name, which follows the prefix `__Host-`.

  parameters:
    Consistency:
      name: consistency
      in: query
      description: "`local` reads this node's memory without contacting other nodes."
      schema: {$ref: "#/components/schemas/Consistency"}
    MinIndex:
      name: min_index
      in: query
      description: |
        Read from this node after it has applied this index (a `Hydrastore-Index` value). Returns 409 `history_mismatch`
        if the index belongs to another log history, and 504 `index_timeout` if the node does not reach it in time.
      schema: {type: string, maxLength: 128, example: "1:4711"}
    Limit:
      name: limit
      in: query
      description: Maximum number of items.
      schema: {type: integer, minimum: 1, maximum: 1000, default: 100}
    Cursor:
      name: cursor
      in: query
      description: The `next_cursor` of the previous page.
      schema: {type: string, maxLength: 1024}
    FilterUser:
      name: user
      in: query
      description: |
        Sessions of this user. `shop/42` is user 42 of the application `shop`; `shop/` selects its anonymous sessions.
      schema: {type: string}
    FilterUserPrefix:
      name: user_prefix
      in: query
      description: Sessions of users whose names have this prefix (case-insensitive).
      schema: {type: string}
    FilterClientIP:
      name: client_ip
      in: query
      description: Sessions with this client address.
      schema: {type: string}
    FilterPolicy:
      name: policy
      in: query
      description: Sessions with this policy.
      schema: {type: string}
    FilterIdleLongerThan:
      name: idle_longer_than
      in: query
      description: |
        Sessions idle for more than this many seconds. The precision is the policy's touch window, or one minute if no
        timeout depends on use.
      schema: {type: number, format: double, minimum: 0.001, maximum: 315360000}
    FilterPermanent:
      name: permanent
      in: query
      description: Select permanent sessions instead of the others.
      schema: {type: boolean, default: false}
    FilterApplication:
      name: application
      in: query
      description: Sessions that this application stores over the Redis protocol.
      schema: {type: string}
    ApplicationName:
      name: name
      in: path
      required: true
      description: The application name (case-insensitive).
      schema: {type: string}
    IfMatch:
      name: If-Match
      in: header
      description: |
        Apply the change only if this `ETag`, such as `"4711"`, is the current version. `*` matches any version.
      schema: {type: string}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        1 to 255 printable ASCII characters, unique for each login. The server remembers the key for ten minutes.
      schema: {type: string, minLength: 1, maxLength: 255}
    ReplacedKey:
      name: Hydrastore-Session
      in: header
      description: The key of the client's earlier session, which the login replaces. For services and admins only.
      schema: {type: string}
    SubjectKey:
      name: Hydrastore-Session
      in: header
      description: |
        The key of the user on whose behalf a service or admin calls. The caller's own key is in `Authorization`.
      schema: {type: string}
    DeviceProof:
      name: Secure-Session-Response
      in: header
      description: The browser's header of the same name, if it sent one.
      schema: {type: string}
    SubjectClientIP:
      name: Hydrastore-Client-IP
      in: header
      description: The address of that user's client. Requires `Hydrastore-Session`.
      schema: {type: string}
    SubjectUserAgent:
      name: Hydrastore-User-Agent
      in: header
      description: The user agent of that user's client, truncated to 512 bytes. Requires `Hydrastore-Session`.
      schema: {type: string}
    UserName:
      name: user
      in: path
      required: true
      description: The user name (case-insensitive). `shop%2F42` is user 42 of the application `shop`.
      schema: {type: string}

  headers:
    Index:
      description: |
        A log index that includes the write and all data in the response. A read with it as `min_index` returns nothing
        older.
      schema: {type: string, example: "1:4711"}
    ETag:
      description: The version of the resource. Use it as `If-Match`.
      schema: {type: string, example: '"4711"'}
    Location:
      description: The path of the created resource.
      schema: {type: string}
    Age:
      description: The age of the data in seconds, rounded up. Present on reads that did not contact the leader.
      schema: {type: integer}
    AgeMs:
      description: The age of the data in milliseconds, rounded up.
      schema: {type: integer}
    CacheControl:
      description: Always `no-store`.
      schema: {type: string}
    RetryAfter:
      description: Seconds to wait before a retry. Present if waiting can help.
      schema: {type: integer}

  responses:
    DeviceChallenge:
      description: The device must sign a challenge.
      headers:
        Secure-Session-Challenge:
          description: |
            The quoted challenge. Append `;id="NAME"` for the browser, with the session identifier that it was given.
          schema: {type: string}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    IssuedSessionResponse:
      description: The session and its new key.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        ETag: {$ref: "#/components/headers/ETag"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/IssuedSession"}
    CheckedSessionResponse:
      description: The active session.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        ETag: {$ref: "#/components/headers/ETag"}
        Age: {$ref: "#/components/headers/Age"}
        Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/CheckedSession"}
    SessionPageResponse:
      description: A page of sessions.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        Age: {$ref: "#/components/headers/Age"}
        Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/SessionPage"}
    RevokedResponse:
      description: All selected sessions are revoked.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Revoked"}
    UserResponse:
      description: The user.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        ETag: {$ref: "#/components/headers/ETag"}
        Age: {$ref: "#/components/headers/Age"}
        Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/User"}
    LimitsResponse:
      description: The cluster-wide limits.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        ETag: {$ref: "#/components/headers/ETag"}
        Age: {$ref: "#/components/headers/Age"}
        Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Limits"}
    PolicyResponse:
      description: The policy.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        ETag: {$ref: "#/components/headers/ETag"}
        Age: {$ref: "#/components/headers/Age"}
        Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Policy"}
    KeySurveyResponse:
      description: The survey.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        Age: {$ref: "#/components/headers/Age"}
        Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/KeySurvey"}
    ApplicationResponse:
      description: The application.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        Age: {$ref: "#/components/headers/Age"}
        Hydrastore-Age-Ms: {$ref: "#/components/headers/AgeMs"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Application"}
    IssuedApplicationResponse:
      description: The application and its new key.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/IssuedApplication"}
    Done:
      description: The change was applied.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
    HealthResponse:
      description: The check passed.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Health"}
    Invalid:
      description: "`invalid_request`, or `too_large` for one field. `field` names the invalid input."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Unauthenticated:
      description: |
        `unauthenticated`: the key or password is invalid. `field`, if present, names the header that carried the key.

        `caller_unauthenticated`: the caller's own key is invalid in a request on behalf of a user, that is, one with
        `Hydrastore-Session` or a password login that names the client. The user may still be logged in. The service
        should obtain a new key and retry.

        `reauthenticate`: the key is valid, but the authentication is older than `max_auth_age` or lacks a
        second factor.
      headers:
        WWW-Authenticate:
          description: "`Bearer`."
          schema: {type: string}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Forbidden:
      description: "`forbidden`: the caller lacks permission, or a cookie came with a cross-origin request."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    NotFound:
      description: "`not_found`."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    LoginConflict:
      description: |
        `conflict`: the user was modified concurrently, or the sealed attributes of the replaced session kept changing;
        log in again. `session_limit`: a limit rejects further sessions. `field` names the limit (`cluster` is that of
        `/v1/limits`).
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Conflict:
      description: |
        `already_exists`, `conflict` (a concurrent change, or a state that forbids the request) or `history_mismatch`.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    VersionMismatch:
      description: "`version_mismatch`: `If-Match` is not the current version."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    TooLarge:
      description: "`too_large`: the body exceeds 64 KiB, or 16 KiB without a valid session key."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    UnsupportedMediaType:
      description: "`invalid_request`: the body's `Content-Type` is not JSON."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    IdempotencyMismatch:
      description: "`idempotency_mismatch`: the `Idempotency-Key` was already used with a different request."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Throttled:
      description: |
        `throttled`: too many failed logins for this user from this address (`field` is `user`), or for all users from
        this address. The address's subnet (IPv4 /24, IPv6 /48) has separate limits. The password was not verified. All
        nodes return the same result. For a rotation or delegation: the user has requested too many keys at this node.
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    OutOfMemory:
      description: |
        `out_of_memory`: the cluster's memory budget or the quota of a policy's services is exhausted, and the request
        was not applied. Deletions and admin logins still work.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    NotDone:
      description: |
        The request was not applied: `no_quorum`, `overloaded`, `unavailable` (starting or draining) or `too_stale`
        (local reads). Retry at any node.
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Unknown:
      description: |
        `outcome_unknown`: the write may have been applied. `index_timeout`: this node did not reach `min_index` in
        time.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    AnyProblem:
      description: Any other error.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}

  schemas:
    LoginRequest:
      type: object
      additionalProperties: false
      properties:
        user: {type: string, description: Case-insensitive. Required unless `anonymous` is set.}
        anonymous:
          type: boolean
          description: |
            Create a session without a user; for services. A later login that sends its key in `Hydrastore-Session`
            replaces it and inherits its attributes.
        password:
          type: string
          format: password
          description: A service or admin omits it for a trusted login.
        code:
          type: string
          format: password
          description: |
            A TOTP code or a recovery code; each is accepted once. Without it, a user who needs a second factor gets 401
            with the field `code`.
        policy:
          type: string
          description: |
            One of the user's policies or, in a trusted login, of the service's; admins may choose any. Default: the
            user's first policy.
        site:
          type: string
          description: |
            The host name of a protected site, in lower case and without a port. The key is then valid only for that
            site: at forward auth, and as its cookie. In a trusted login, a service may name only one of its `sites`.
            Default: the key is valid for this API.
        permanent:
          type: boolean
          description: |
            The session never expires and replaces no other session. The policy must allow permanent sessions.
        idle_timeout_s:
          type: number
          format: double
          minimum: 0
          description: |
            Idle timeout of this session; 0 = none. Default: the policy's. A longer timeout requires role `service` or
            `admin`, or `allow_longer_idle`.
        revoke_session_id:
          type: string
          description: |
            The id of another session of the user, which is revoked atomically if the login succeeds. It lets the user
            choose the session to evict after `session_limit`. Ignored if that session no longer exists.
        attributes: {$ref: "#/components/schemas/Attributes"}
        sealed_attributes: {$ref: "#/components/schemas/SealedAttributes"}
        client_ip:
          type: string
          description: The address of the user's client. For services and admins only.
        user_agent:
          type: string
          description: The user agent of the user's client, truncated to 512 bytes. For services and admins only.
        label: {$ref: "#/components/schemas/Label"}
        identity: {$ref: "#/components/schemas/Identity"}
    Label:
      type: string
      description: A display name for the session, such as `phone`. One line of at most 64 bytes.
    Identity:
      type: object
      additionalProperties: false
      required: [issuer, subject]
      description: |
        The user's identity at an OpenID Connect provider, from the ID token. It lets the provider revoke the session,
        and is stored as hashes. For services and admins only.
      properties:
        issuer: {type: string, description: The claim `iss`.}
        subject: {type: string, description: The claim `sub`.}
        sid: {type: string, description: "The claim `sid`, if present."}
    IdentityLogout:
      type: object
      additionalProperties: false
      required: [issuer]
      description: Requires `subject` or `sid`.
      properties:
        issuer: {type: string, description: The claim `iss`.}
        subject: {type: string, description: The claim `sub`.}
        sid: {type: string, description: The claim `sid`.}
    Delegation:
      type: object
      additionalProperties: false
      required: [label]
      properties:
        label: {$ref: "#/components/schemas/Label"}
        idle_timeout_s:
          type: number
          format: double
          minimum: 0
          description: If omitted or 0, the session lasts as long as its parent.
        user_agent:
          type: string
          description: "The user agent of the delegate, truncated to 512 bytes. Default: that of the request."
        roles:
          type: array
          items: {$ref: "#/components/schemas/Role"}
          description: |
            The roles of the delegate, which the parent's must include. Omitted: the parent's. Empty: `user`.
    Event:
      type: object
      description: The data of an event of `GET /v1/events`. Members that do not apply are omitted.
      required: [event, time]
      properties:
        id: {type: string, description: The position in the log. Absent while the current state is sent.}
        event:
          type: string
          enum:
            [login, login_repeated, login_after_revoke, key_rotated, reauthenticated, session_ended,
             user_sessions_revoked, user_created, user_changed, user_deleted, write_suppressed,
             reset, session, ready]
        time: {type: string, format: date-time, description: "The log's time, which never decreases."}
        user: {type: string, description: The affected user. Empty for an anonymous session.}
        former_user: {type: string, description: The user's previous name.}
        session_id:
          type: string
          description: The affected session. If absent, the event applies to all sessions of the user.
        except_session_id: {type: string, description: The one session that stays active.}
        number: {type: integer, format: uint64, description: The session's sequence number for its user.}
        policy: {type: string}
        application: {type: string, description: The application that stores the session over the Redis protocol.}
        client_ip: {type: string, description: The client address at login. For admins.}
        user_agent: {type: string, description: The user agent at login. For admins.}
        method:
          type: string
          description: >-
            The authentication method: `password`, `directory`, `oidc`, `trusted` (by a service) or `application`.
        cause:
          type: string
          description: "Why the session ended, as in the audit log: `logout`, `idle`, `absolute`, `revoked` and others."
        permanent: {type: boolean, description: The affected sessions are permanent.}
        disabled: {type: boolean, description: The user is disabled.}
        reason:
          type: string
          description: |
            The reason for a `reset`: `requested`, `compacted` (the events are no longer retained) or `history` (the
            cluster was restored). A webhook can also get `rejected` (its receiver has not accepted an event).
    Credentials:
      type: object
      additionalProperties: false
      properties:
        password:
          type: string
          format: password
          description: A service omits it for a trusted reauthentication.
        code:
          type: string
          format: password
          description: |
            A TOTP code or a recovery code; each is accepted once. Without it, a user who needs a second factor gets 401
            with the field `code`.
    Method:
      type: string
      enum: [delegation, directory, oidc, password, service, site_key]
      description: |
        `password`: the account's password was verified. `directory`: a directory verified the password. `oidc`: the
        user logged in through an identity provider, and `auth_time` is the one that it reported. `service`: a
        trusted login by a service. `delegation`: the session is delegated, and `auth_time` is that of its parent.
    Session:
      type: object
      required:
        [id, number, user, policy, created_at, last_used_at, expires_at, idle_timeout_s, permanent, prompt,
         attributes_version, auth_time,
         methods]
      properties:
        id: {type: string, description: Public identifier. It cannot be used to authenticate.}
        number: {type: integer, format: uint64, description: "Sequence number for the user, starting at 1."}
        user: {type: string, description: Empty for an anonymous session.}
        policy: {type: string}
        created_at: {type: string, format: date-time}
        last_used_at:
          type: string
          format: date-time
          description: |
            The last recorded use. The precision is the policy's touch window, or one minute if no timeout depends on
            use.
        expires_at:
          type: string
          format: date-time
          nullable: true
          description: The earliest time at which the session expires if it is not used. Null if it never expires.
        idle_timeout_s: {type: number, format: double, description: "0 = none, -1 = permanent."}
        permanent: {type: boolean, description: The session never expires.}
        prompt:
          type: boolean
          description: |
            The inactivity timeout expires within a minute, so the application should warn the user. Any use except a
            touch resets it.
        client_ip: {type: string, description: Absent if unknown.}
        user_agent: {type: string, description: Absent if unknown.}
        attributes_version: {type: integer, format: uint64}
        auth_time: {type: string, format: date-time, description: When the user last authenticated.}
        methods:
          type: array
          items: {$ref: "#/components/schemas/Method"}
          description: The authentication methods used since login.
        second_factor:
          type: boolean
          description: True if the authentication at `auth_time` included a second factor. Absent otherwise.
        application:
          type: string
          description: The application that stores the session over the Redis protocol. Absent for other sessions.
        anonymous: {type: boolean, description: True if the session has no user. Absent otherwise.}
        label: {type: string, description: The session's display name. Absent if it has none.}
        parent_id: {type: string, description: The parent of a delegated session. Absent for other sessions.}
        device_bound:
          type: boolean
          description: True if the keys are short-lived and only the user's device can refresh them. Absent otherwise.
        audience:
          type: string
          description: |
            Where the key is valid: `site:HOST`, `key:HOST` (a site key), `console`, `redis`, `faircom`, `netx` or
            `livejournal`. Absent for a key of this API.
    CheckedSession:
      allOf:
        - $ref: "#/components/schemas/Session"
        - type: object
          required: [roles, rotate, attributes]
          properties:
            roles:
              type: array
              items: {$ref: "#/components/schemas/Role"}
              description: "The effective roles: those granted to the session that its user still has."
            email: {$ref: "#/components/schemas/Email"}
            groups: {$ref: "#/components/schemas/Groups"}
            display_name: {type: string, description: The user's full name according to an identity provider.}
            groups_expired:
              type: boolean
              description: The site key is suspended. `groups` is omitted until its user logs in again.
            rotate:
              type: boolean
              description: |
                The client should rotate the key: the user's roles have changed, or the key is superseded and expires
                soon.
            attributes: {$ref: "#/components/schemas/Attributes"}
            sealed_attributes: {$ref: "#/components/schemas/SealedAttributes"}
    IssuedSession:
      allOf:
        - $ref: "#/components/schemas/Session"
        - type: object
          required: [key, attributes]
          properties:
            key: {type: string, description: The secret key. It is never returned again.}
            device_registration:
              type: string
              description: |
                The challenge that a browser signs to bind the session to its device. Absent if the policy's
                `device_bound` is `off`.
            cookie_max_age_s:
              type: integer
              description: The cookie lifetime of a device-bound session. Absent for other sessions.
            attributes: {$ref: "#/components/schemas/Attributes"}
            sealed_attributes: {$ref: "#/components/schemas/SealedAttributes"}
    SessionPage:
      type: object
      required: [items, next_cursor]
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/Session"}
        next_cursor: {type: string, nullable: true, description: Null on the last page.}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
    SessionsNode:
      type: string
      description: |
        With node-local sessions (`storage.shared_sessions: false`), the id of the node whose sessions the response
        covers. Absent if it covers the whole cluster.
    Revoked:
      type: object
      required: [revoked]
      properties:
        revoked: {type: integer, description: The number of revoked sessions.}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
    SetupSteps:
      type: object
      additionalProperties: false
      description: At least one field must be true.
      properties:
        password: {type: boolean, description: The user chooses a new password.}
        second_factor: {type: boolean, description: The user enrolls the first second factor.}
    SetupLink:
      type: object
      required: [user, url, password, second_factor, expires_at]
      properties:
        user: {type: string}
        url:
          type: string
          description: A secret. Without a login host it is only a path, which works at every site with login pages.
        password: {type: boolean}
        second_factor: {type: boolean}
        expires_at: {type: string, format: date-time}
    Unlocked:
      type: object
      required: [counters]
      properties:
        counters:
          type: integer
          description: The number of address and subnet counters that were reset. 0 = no failed login was recorded.
    Resealed:
      type: object
      required: [resealed, left, next_cursor]
      properties:
        resealed: {type: integer, description: The number of values of this page that were re-encrypted.}
        left:
          type: integer
          nullable: true
          description: |
            The number of values in the cluster that still use an earlier passphrase. Null if the backend does not count
            them.
        next_cursor: {type: string, nullable: true, description: Null on the last page.}
    Migration:
      type: object
      required: [phase, origin, target, number, at, users, sessions]
      properties:
        phase: {$ref: "#/components/schemas/MigrationPhase"}
        origin:
          type: string
          nullable: true
          description: The backup or cluster from which this cluster is being restored, or was restored.
        target:
          type: string
          nullable: true
          description: The cluster that now serves the sessions. Null unless they were migrated.
        number:
          type: integer
          format: uint64
          nullable: true
          description: The sequence number of this restore or closing. Null while the cluster is open.
        at:
          type: string
          format: date-time
          nullable: true
          description: When the cluster stopped serving. Null while it is open.
        users: {type: integer, description: The number of user accounts.}
        sessions: {type: integer, description: The number of stored sessions. It may include expired ones.}
    RestoredSessions:
      type: string
      enum: [keep, drop]
    RestoreMigration:
      type: string
      enum: [check, import]
    Restored:
      type: object
      required: [time, users, sessions, timed_out, regained, regained_total]
      properties:
        regained:
          type: array
          description: The first 1,000 application keys and accounts that have more access than before the restore.
          items: {$ref: "#/components/schemas/RegainedAccess"}
        regained_total:
          type: integer
          description: The total number of such keys and accounts. The node logs all of them.
        time: {type: string, format: date-time, description: When the backup was made.}
        users: {type: integer, description: The number of user accounts.}
        sessions: {type: integer}
        timed_out:
          type: integer
          description: The number of sessions omitted because they have expired since the backup.
        origin: {type: string, description: "With `migration=import`: the `origin` for the step `finish`."}
        number:
          type: integer
          format: uint64
          description: "With `migration=import`: the `number` for the step `finish`."
    RegainedAccess:
      type: object
      required: [user, reasons]
      properties:
        user: {type: string}
        session_id: {type: string, description: The id of the application key.}
        reasons:
          type: array
          description: "`recreated`, `enabled`, `older_password`, `more_roles`, `more_groups`, `more_sites` or `application_key`."
          items: {type: string}
    MigrationStep:
      type: object
      required: [step]
      properties:
        step: {type: string, enum: [close, open, leave, finish]}
        number:
          type: integer
          format: uint64
          description: |
            For `leave`, and optionally `open`: the number that `close` returned. For `finish`: the number that the
            restore returned.
        force: {type: boolean, description: For `open`.}
        target: {type: string, description: "For `leave`: the id of the target cluster."}
        origin: {type: string, description: "For `finish`: the origin that the restore returned."}
        users: {type: integer, description: "For `finish`: the expected number of users."}
        sessions: {type: integer, description: "For `finish`: the expected number of sessions."}
    Attributes:
      type: object
      description: |
        Named JSON values. Limits: 64 attributes, 128 bytes per name, 4 KiB per value and 16 KiB in total. A sealed
        value takes 33 more bytes. Names with the prefix `hydrastore.` are reserved.
      additionalProperties: {}
    SealedAttributes:
      type: object
      description: |
        Attributes that are stored encrypted. They count towards the limits of `attributes`. Only the holder of the
        session's key and services receive them. Absent if there are none or the caller may not read them.
      additionalProperties: {}
    AttributePatch:
      type: object
      description: Null deletes an attribute. Any other value replaces it.
      additionalProperties: {nullable: true}
    Email:
      type: string
      description: The user's e-mail address, at most 254 bytes. Empty or omitted means none.
    Groups:
      type: array
      items: {type: string}
      description: |
        The user's groups, which grant no permission in Hydrastore itself. A name is case-sensitive, contains no comma
        and has at most 128 bytes. The groups of an account have at most 2,048 bytes, including one between each two.
    Sites:
      type: array
      items: {type: string}
      description: |
        The hosts for which a service may perform trusted logins, in lower case and without a port; at most 64. Empty or
        omitted means none. A session at the login host opens all registered sites.
    Role:
      type: string
      enum: [user, service, readonly, helpdesk, backup, admin]
      description: |
        `user` manages its own sessions. `service` creates and validates sessions for users, under the service's own
        policies. `readonly` reads sessions, users, policies, applications and the cluster's status. `helpdesk` includes
        `readonly`, and revokes the sessions of ordinary users and unlocks them. `backup` downloads backups. `admin` has
        all permissions; its changes need a permanent key or a login within 15 minutes, or get 401 `reauthenticate`.
    User:
      type: object
      required: [user, roles, policies, disabled, has_password, md5_login, sessions, created_at, version]
      properties:
        user: {type: string}
        roles:
          type: array
          items: {$ref: "#/components/schemas/Role"}
        policies:
          type: array
          items: {type: string}
          description: |
            The policies that the user may log in with. The first is the default. Empty means `default` and the policies
            of all protocols. A service acts for users only under these policies, or under `default` if there are none.
        sites: {$ref: "#/components/schemas/Sites"}
        email: {$ref: "#/components/schemas/Email"}
        groups: {$ref: "#/components/schemas/Groups"}
        pin: {$ref: "#/components/schemas/Pin"}
        disabled: {type: boolean}
        has_password: {type: boolean}
        md5_login: {type: boolean, description: Whether logins with the password's MD5 are accepted. See UserChange.}
        sessions: {type: integer, description: The number of active sessions.}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
        created_at: {type: string, format: date-time}
        version: {type: integer, format: uint64}
    Pin:
      type: object
      description: |
        The subject of an identity provider that owns the user's name, since its first login. Such a user can only be
        disabled, enabled or renamed. Deleting the user releases the name.
      required: [issuer, subject]
      properties:
        issuer: {type: string}
        subject: {type: string}
    UserPage:
      type: object
      required: [items, next_cursor]
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/User"}
        next_cursor: {type: string, nullable: true}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
    NewUser:
      type: object
      additionalProperties: false
      required: [user]
      properties:
        user: {type: string, description: At most 128 bytes. Trimmed and case-insensitive.}
        password:
          type: string
          format: password
          description: At least 8 characters and at most 1,024 bytes. If omitted, a setup link can set it.
        roles:
          type: array
          items: {$ref: "#/components/schemas/Role"}
          description: "Default: `user`."
        policies:
          type: array
          items: {type: string}
          description: At most 16. If omitted or empty, `default` and the policies of all protocols.
        sites: {$ref: "#/components/schemas/Sites"}
        email: {$ref: "#/components/schemas/Email"}
        groups: {$ref: "#/components/schemas/Groups"}
        disabled: {type: boolean}
        md5_login: {type: boolean, description: See UserChange.}
    UserChange:
      type: object
      additionalProperties: false
      properties:
        user:
          type: string
          description: A new name. The user's sessions stay active. Returns 409 `already_exists` if the name is taken.
        password: {type: string, format: password}
        current_password:
          type: string
          format: password
          description: Required when users, including admins, change their own password. Rejected in any other change.
        roles:
          type: array
          items: {$ref: "#/components/schemas/Role"}
        policies:
          type: array
          items: {type: string}
        sites:
          type: array
          items: {type: string}
          description: Replaces the sites of a service. Existing sessions are not affected.
        email: {type: string, description: Replaces the e-mail address. An empty string removes it.}
        groups:
          type: array
          items: {type: string}
          description: Replaces the groups. The change applies to the user's sessions immediately.
        disabled: {type: boolean}
        md5_login:
          type: boolean
          description: |
            Allow logins with the password's MD5 or with a challenge response, in compatibility protocols that support
            them. The cluster stores the MD5 at the next password login or password change, encrypted with
            `encryption.passphrase`. Without that setting the request returns `conflict`. `false` deletes the MD5.
        revoke_permanent: {type: boolean, description: "With a new password: also revoke permanent sessions."}
    Application:
      type: object
      required:
        [name, framework, profile, warnings, session_patterns, max_memory_bytes, eviction, scripts, policy, user_field,
         realm, sessions, usage, notes, created_at]
      properties:
        name: {type: string}
        framework: {$ref: "#/components/schemas/Framework"}
        profile: {$ref: "#/components/schemas/Profile"}
        session_patterns: {$ref: "#/components/schemas/SessionPatterns"}
        max_memory_bytes: {$ref: "#/components/schemas/MaxMemoryBytes"}
        eviction: {$ref: "#/components/schemas/Eviction"}
        scripts: {type: boolean, description: Whether the application may run Lua scripts. True for a new application.}
        policy: {type: string}
        user_field: {type: string, description: Empty means the profile's setting.}
        realm: {type: string}
        sessions: {type: integer, description: The number of active sessions.}
        created_at: {type: string, format: date-time}
        usage: {$ref: "#/components/schemas/ApplicationUsage"}
        warnings:
          type: array
          items: {type: string}
          description: Why a revocation may leave a user of this application logged in, and the remedy.
        notes:
          type: array
          items: {type: string}
          description: Settings that the operator may want to change. Commands are enclosed in backticks.
    Framework:
      type: string
      description: |
        The name of a built-in profile. If it and `profile` are empty, the framework is detected at the first login. A
        change reclassifies stored keys.
    Profile:
      type: string
      description: The YAML source of a custom profile, at most 8 KiB. Mutually exclusive with `framework`.
    SessionPatterns:
      type: array
      items: {type: string}
      description: |
        Patterns of the application's session keys, in addition to those of its profile. `{id}` matches the session id
        and a leading `*` any text, as in `myapp:{id}`. All other keys are plain keys.
    MaxMemoryBytes:
      type: integer
      format: int64
      description: The application's memory quota. 0, the default, is an equal share of the cluster's budget.
    Eviction:
      type: string
      enum: [anonymous, volatile-ttl, noeviction]
      description: |
        The keys that are evicted at the application's memory quota. `anonymous` (default): anonymous sessions, unused
        first. `volatile-ttl`: those, and plain keys with a TTL. `noeviction`: none. If nothing can be evicted, writes
        fail with `OOM`.
    ApplicationUsage:
      type: object
      required:
        [memory_bytes, quota_bytes, users_recognised, user_sessions, unreadable_sessions, sessions_without_ttl,
         plain_keys, plain_key_bytes, plain_key_quota_bytes, incidents]
      properties:
        memory_bytes:
          type: integer
          format: int64
          description: Accounted bytes of sessions, plain keys, scripts and subscriptions.
        quota_bytes:
          type: integer
          format: int64
          description: The effective quota. 0 until the cluster has a memory budget.
        users_recognised:
          type: boolean
          description: A session has had a user under the current profile. Until then, no session is evicted.
        user_sessions: {type: integer, description: Sessions with a recognised user.}
        unreadable_sessions: {type: integer, description: Sessions whose last value the profile could not parse.}
        sessions_without_ttl:
          type: integer
          x-go-name: SessionsWithoutTTL
          description: Sessions to which the library gave no TTL. They end only if the policy has a timeout.
        plain_keys: {type: integer, description: Keys that are not sessions.}
        plain_key_bytes: {type: integer, format: int64, description: The part of `memory_bytes` that is not sessions.}
        plain_key_quota_bytes:
          type: integer
          format: int64
          description: The limit of `plain_key_bytes`, which is three quarters of `quota_bytes`.
        incidents:
          type: array
          items: {$ref: "#/components/schemas/Incident"}
    KeySurvey:
      type: object
      required: [keys, shapes, missing_user_field, fields]
      properties:
        keys: {type: integer, description: The number of keys in the sample.}
        shapes:
          type: array
          items: {$ref: "#/components/schemas/KeyShape"}
          description: At most 10. Those that may be sessions come first.
        proposal: {$ref: "#/components/schemas/ProfileProposal"}
        missing_user_field: {type: string, description: The application's user field if no sampled value has it.}
        fields:
          type: array
          items: {type: string}
          description: The paths of at most 20 fields of the likely sessions, if no user is recognised or proposed.
    KeyShape:
      type: object
      description: A group of sampled keys with similar names.
      required: [pattern, keys, sessions, type, encoding, user_fields]
      properties:
        pattern:
          type: string
          description: A session key pattern if the keys may be sessions; otherwise their first word, as in `cache:*`.
        keys: {type: integer}
        sessions: {type: integer, description: The keys that match the application's current patterns.}
        type: {type: string, description: The Redis type of most values. Empty if none was read.}
        encoding: {type: string, description: The chain of decoders of most strings. Empty if none fits.}
        user_fields:
          type: array
          items: {type: string}
          description: The paths of at most three fields that look like a user, the most likely first.
    ProfileProposal:
      type: object
      x-go-type-skip-optional-pointer: false
      description: Settings under which the users are recognised. Absent if they already are, or if none were found.
      required: [pattern, framework, profile, user_field, session_patterns]
      properties:
        pattern: {type: string, description: The shape that seems to hold the sessions.}
        framework: {$ref: "#/components/schemas/Framework"}
        profile: {$ref: "#/components/schemas/Profile"}
        user_field: {type: string}
        session_patterns: {$ref: "#/components/schemas/SessionPatterns"}
    Incident:
      type: object
      description: |
        A cluster-wide counter of one kind of failure of an application. Client libraries often hide these failures.
      required: [kind, detail, count, last_at]
      properties:
        kind:
          type: string
          description: |
            `unsupported_command`, `too_large`, `stale_write`, `out_of_memory`, `evicted`, `script_limit`,
            `overloaded`, `buffers_full` or `login_after_revoke`.
        detail: {type: string, description: "A command's name or a key class; never a key or value."}
        count: {type: integer, format: int64}
        last_at: {type: string, format: date-time}
    CookieQuery:
      type: object
      additionalProperties: false
      required: [cookie]
      properties:
        cookie:
          type: string
          description: |
            The value of the cookie as a browser has it, `NAME=VALUE`, a `Cookie` header, the id, or the name of the
            key. At most 8 KiB.
        cursor: {type: string, description: The `next_cursor` of an earlier response's history.}
    SessionLookup:
      type: object
      required: [profile, keys, bans, key_fingerprints, history]
      properties:
        profile: {type: string, description: The name of the application's profile. Empty if it has none yet.}
        keys:
          type: array
          items: {$ref: "#/components/schemas/StoredKey"}
          description: Empty if the session has ended or never existed.
        bans:
          type: array
          items: {$ref: "#/components/schemas/KeyBan"}
          description: The bans in force for the users in this page of the history, and for values without a known user.
        key_fingerprints:
          type: array
          items: {type: string}
          description: The values of `key_fingerprint` for which the audit log was searched.
        history: {$ref: "#/components/schemas/History"}
    KeyBan:
      type: object
      description: After a revocation, the user cannot log in under the same key, and needs a new cookie.
      required: [user, ttl_s]
      properties:
        user: {type: string, description: Empty for a ban on all values whose user cannot be read.}
        ttl_s: {type: integer, format: int64, description: The remaining time.}
    StoredKey:
      type: object
      required: [database, unreadable, type, bytes, fields]
      properties:
        database: {type: integer}
        session_id: {type: string, description: Absent for a plain key.}
        user: {type: string, description: Absent if the session has none.}
        unreadable: {type: boolean, description: True if the profile cannot read the value.}
        type: {type: string, description: The Redis type.}
        bytes: {type: integer, description: "The length of the value, or of all its elements."}
        ttl_s: {type: integer, format: int64, description: Absent if the key has no TTL.}
        fields:
          type: array
          items: {type: string}
          description: |
            The names of at most 100 members of a session's value, two levels deep. `*` replaces a part that looks like
            an id or an address.
    ApplicationPage:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/Application"}
    IssuedApplication:
      allOf:
        - $ref: "#/components/schemas/Application"
        - type: object
          required: [key]
          properties:
            key: {type: string, description: The secret key. It is never returned again.}
            address:
              type: string
              description: |
                The URL for the application's session library, including the key: `redis://shop:KEY@HOST:8703`. The host
                is that of this request. Absent if the Redis protocol is disabled on this node.
    NewApplication:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name:
          type: string
          description: The name of the application and of its account. At most 128 bytes; case-insensitive.
        framework: {$ref: "#/components/schemas/Framework"}
        profile: {$ref: "#/components/schemas/Profile"}
        session_patterns: {$ref: "#/components/schemas/SessionPatterns"}
        max_memory_bytes: {$ref: "#/components/schemas/MaxMemoryBytes"}
        eviction: {$ref: "#/components/schemas/Eviction"}
        scripts: {type: boolean, description: Whether the application may run Lua scripts. True for a new application.}
        policy: {type: string, description: "The policy of the application's sessions. Default: `application`."}
        user_field:
          type: string
          description: |
            The path of the user id in a session's value, such as `passport.user`. Default: the profile's setting.
            `none` disables user detection.
        realm:
          type: string
          description: |
            The namespace of the application's users. Applications that share a user database use the same realm.
            Default: a realm of this application alone. `cluster` means the cluster's own users.
    ApplicationChange:
      type: object
      additionalProperties: false
      properties:
        framework: {$ref: "#/components/schemas/Framework"}
        profile: {$ref: "#/components/schemas/Profile"}
        session_patterns: {$ref: "#/components/schemas/SessionPatterns"}
        max_memory_bytes: {$ref: "#/components/schemas/MaxMemoryBytes"}
        eviction: {$ref: "#/components/schemas/Eviction"}
        scripts: {type: boolean, description: Whether the application may run Lua scripts. True for a new application.}
        policy: {type: string, description: "The policy of the application's sessions. Default: `application`."}
        user_field:
          type: string
          description: |
            The path of the user id in a session's value, such as `passport.user`. Default: the profile's setting.
            `none` disables user detection.
        realm:
          type: string
          description: |
            The namespace of the application's users. Applications that share a user database use the same realm.
            Default: a realm of this application alone. `cluster` means the cluster's own users.
    AttributesLocation:
      type: string
      enum: [shared, local]
      description: |
        Where session attributes are stored. `shared` (default): on every node. `local`: only in the memory of the node
        that wrote them. Local attributes are lost with that node, have no consistency guarantees and have no version.
        `If-Match` and sealed attributes then return 400.
    AttributesWrite:
      type: string
      enum: [service, bearer]
      description: |
        `service`: only services and admins may write attributes. `bearer`: the holder of the session's key may write
        them, too.
    BindAddress:
      type: string
      enum: ["off", log, strict]
      description: |
        Binding of a session to the client address at login. `log`: uses from another address are counted and logged.
        `strict`: the key is invalid from another address, and logins require an address. All addresses of an IPv6 /64
        count as one.
    KeyFormat:
      type: string
      enum: [native, hex32, hex64, alnum25, ws]
      description: |
        The format of new keys. Existing keys stay valid, and a rotation keeps a key's format.

        - `native`: `hs_` and 48 characters; 256 bits and a checksum.
        - `hex32`: 32 lower-case hex digits; 128 bits.
        - `hex64`: 64 lower-case hex digits; 256 bits.
        - `alnum25`: 25 letters and digits; 148 bits.
        - `ws`: `ws:<user>:<number>:<auth>`, with a query-escaped user and 22 letters and digits; 130 bits.
    DeviceBinding:
      type: string
      enum: ["off", offer, require]
      description: |
        Whether browsers bind new sessions to their devices, so that a stolen cookie expires within minutes. `offer`:
        browsers that support it do; other sessions stay unbound. `require`: a session expires unless it is bound within
        a minute. Permanent sessions are never bound.
    PolicySettings:
      type: object
      additionalProperties: false
      properties:
        idle_timeout_s: {type: number, format: double, minimum: 0, description: 0 = none. Default 1800.}
        absolute_lifetime_s:
          type: number
          format: double
          minimum: 0
          description: Measured from login. 0 = none. Default 43200.
        inactivity_timeout_s:
          type: number
          format: double
          minimum: 0
          description: |
            After this time without activity (touches do not count) a session reports `prompt`, and a minute later it
            expires. 0 (default) = none.
        no_tickle: {type: boolean, description: Touches reset no timeout. Default false.}
        bind_address: {$ref: "#/components/schemas/BindAddress"}
        allow_permanent: {type: boolean, description: Allow permanent sessions. Default false.}
        require_second_factor:
          type: boolean
          description: |
            Require a second factor at every password login of the users who may use this policy, under whichever policy
            they log in. Their trusted logins are rejected. Default false. Existing sessions are not affected.
        exempt_trusted_logins:
          type: boolean
          description: |
            Accept trusted logins despite `require_second_factor`, because the service verifies a second factor itself.
            Default false.
        allow_longer_idle:
          type: boolean
          description: |
            Allow users to request a longer idle timeout than the policy's, or none. Default false: only services and
            admins may.
        touch_window_s:
          type: number
          format: double
          minimum: -1
          description: |
            A use within this time after the last recorded use is not written; a session may therefore last up to this
            much longer. 0 = write every use. -1 (default) = 1/32 of the shorter of the idle and inactivity timeouts, at
            most 60.
        attributes: {$ref: "#/components/schemas/AttributesLocation"}
        attributes_write: {$ref: "#/components/schemas/AttributesWrite"}
        rotate_grace_s:
          type: number
          format: double
          minimum: 0
          description: How long a key stays valid after its rotation, at most 3600. 0 = no grace period. Default 30.
        key_format: {$ref: "#/components/schemas/KeyFormat"}
        device_bound: {$ref: "#/components/schemas/DeviceBinding"}
        max_sessions_per_user:
          type: integer
          minimum: 0
          maximum: 10000
          description: Maximum active sessions of one user under this policy. 0 (default) = unlimited.
        max_sessions_per_address:
          type: integer
          minimum: 0
          maximum: 10000
          description: |
            Maximum active sessions of one client address (IPv6: one /64) under this policy. 0 (default) = unlimited.
            Sessions without a client address are not limited or counted.
        max_sessions:
          type: integer
          minimum: 0
          maximum: 33554432
          description: Maximum active sessions under this policy. 0 (default) = unlimited.
        on_limit: {$ref: "#/components/schemas/OnLimit"}
        single_session:
          type: boolean
          description: A login revokes the user's other sessions under this policy. Default false.
        count_permanent:
          type: boolean
          description: |
            Permanent sessions count towards this policy's limits and are rejected at them. They are never evicted: if
            they alone reach a limit, logins are rejected. Default false.
    OnLimit:
      type: string
      enum: [reject, evict_oldest, evict_idle]
      description: |
        The result of a login that would exceed a limit. `reject` (default): it fails with `session_limit`.
        `evict_oldest`: it evicts the oldest session. `evict_idle`: it evicts the least recently used session, with the
        precision of the touch window.
    LimitsChange:
      type: object
      additionalProperties: false
      properties:
        max_sessions:
          type: integer
          minimum: 0
          maximum: 33554432
          description: Maximum active sessions in the cluster. 0 = unlimited.
        max_user_bytes:
          type: integer
          format: int64
          minimum: 0
          maximum: 1099511627776
          description: |
            The memory quota of one user's sessions, at least 262144. At the quota, the oldest sessions of the policy
            under which the user holds the most are evicted, regardless of `on_limit`.
            0 (default) = 1/1024 of the cluster's memory budget.
        on_limit: {$ref: "#/components/schemas/OnLimit"}
    Limits:
      type: object
      required: [max_sessions, max_user_bytes, on_limit, version]
      properties:
        max_sessions: {type: integer}
        max_user_bytes: {type: integer, format: int64}
        on_limit: {$ref: "#/components/schemas/OnLimit"}
        version: {type: integer, format: uint64, description: 0 = never changed.}
    Policy:
      type: object
      required:
        [name, idle_timeout_s, absolute_lifetime_s, inactivity_timeout_s, no_tickle, touch_window_s,
         effective_touch_window_s,
         bind_address, attributes, attributes_write, allow_permanent, allow_longer_idle, rotate_grace_s, key_format,
         device_bound, require_second_factor, exempt_trusted_logins, version, max_sessions_per_user,
         max_sessions_per_address, max_sessions, on_limit, single_session, count_permanent]
      properties:
        name: {type: string}
        idle_timeout_s: {type: number, format: double}
        absolute_lifetime_s: {type: number, format: double}
        inactivity_timeout_s: {type: number, format: double}
        no_tickle: {type: boolean}
        touch_window_s: {type: number, format: double, description: The configured value; -1 = automatic.}
        effective_touch_window_s: {type: number, format: double, description: The touch window in effect.}
        bind_address: {$ref: "#/components/schemas/BindAddress"}
        allow_permanent: {type: boolean}
        allow_longer_idle: {type: boolean}
        require_second_factor: {type: boolean}
        exempt_trusted_logins: {type: boolean}
        attributes: {$ref: "#/components/schemas/AttributesLocation"}
        attributes_write: {$ref: "#/components/schemas/AttributesWrite"}
        rotate_grace_s: {type: number, format: double}
        key_format: {$ref: "#/components/schemas/KeyFormat"}
        device_bound: {$ref: "#/components/schemas/DeviceBinding"}
        max_sessions_per_user: {type: integer}
        max_sessions_per_address: {type: integer}
        max_sessions: {type: integer}
        on_limit: {$ref: "#/components/schemas/OnLimit"}
        single_session: {type: boolean}
        count_permanent: {type: boolean}
        version: {type: integer, format: uint64}
    PolicyPreview:
      type: object
      required: [policy, sessions, expire_now, expire_sooner]
      properties:
        policy: {$ref: "#/components/schemas/Policy"}
        sessions: {type: integer, description: "The number of active sessions of the policy, including permanent ones."}
        expire_now: {type: integer, description: The number of those that would expire immediately.}
        expire_sooner:
          type: integer
          description: The number of those that would expire earlier, but not immediately.
    Activity:
      type: object
      required: [step_s, items]
      properties:
        step_s: {type: integer, description: "The length of a step, in seconds."}
        items:
          type: array
          description: Consecutive steps, oldest first. The last one is incomplete.
          items: {$ref: "#/components/schemas/ActivityStep"}
    ActivityStep:
      type: object
      required: [begin, logins, failed_logins, ended, sessions]
      properties:
        begin: {type: string, format: date-time}
        logins:
          type: integer
          description: The number of created sessions, without the anonymous sessions of applications.
        failed_logins: {type: integer, description: The number of wrong passwords that the login throttle counted.}
        ended:
          type: object
          description: "The number of ended sessions by cause, as in the audit log: `logout`, `idle` and others."
          additionalProperties: {type: integer}
        sessions: {type: integer, description: The number of sessions at the end of the step.}
    History:
      type: object
      required: [items, next_cursor, read_back_to, audited, leader_only, lagging]
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/HistoryEvent"}
        next_cursor: {type: string, nullable: true, description: Null if this node has no older events.}
        read_back_to:
          type: string
          format: date-time
          nullable: true
          description: All events since this time were scanned. Null if the whole log was scanned.
        audited: {type: boolean, description: False if the receiving node has no readable audit log.}
        leader_only:
          type: boolean
          description: True if the receiving node records events only while it is the leader (`audit.nodes`).
        lagging:
          type: boolean
          description: True if the newest events are missing, because the receiving node cannot write its audit log now.
    HistoryEvent:
      type: object
      description: An event of the audit log. Members that do not apply are omitted.
      required: [time, event, message]
      properties:
        time: {type: string, format: date-time}
        event:
          type: string
          description: The event type in the audit log, such as `login`, `login_failed` or `session_ended`.
        message: {type: string, description: A human-readable description.}
        user: {type: string}
        session_id: {type: string}
        number: {type: integer, format: uint64, description: The session's sequence number for its user.}
        policy: {type: string}
        client_ip: {type: string, description: The client address at login.}
        user_agent: {type: string}
        method: {type: string, description: The authentication method.}
        cause: {type: string, description: Why the session ended.}
        reason: {type: string, description: Why a login was rejected.}
        actor: {type: string, description: The user who caused the event.}
        actor_ip: {type: string}
    PolicyPage:
      type: object
      required: [items, next_cursor]
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/Policy"}
        next_cursor: {type: string, nullable: true, description: Always null.}
    NewMember:
      type: object
      additionalProperties: false
      required: [peer_address]
      properties:
        peer_address: {type: string, description: The peer address (host:port) of the waiting node.}
    LeaderTransfer:
      type: object
      additionalProperties: false
      properties:
        id: {type: string, description: "The id of a voter. Default: an up-to-date voter."}
    ShedRequests:
      type: object
      description: |
        The requests of one application or user that a node rejected because they exceeded their share. Both names are
        absent for clients without a key and for the node's own writes.
      required: [count, last_at]
      properties:
        application: {type: string, x-go-type-skip-optional-pointer: true}
        user: {type: string, x-go-type-skip-optional-pointer: true}
        count: {type: integer, format: uint64, description: Is reset after five minutes without a rejection.}
        last_at: {type: string, format: date-time}
    ClusterStatus:
      type: object
      required:
        [cluster_id, node_id, leader_id, term, commit_index, applied_index, format_level, time, sessions, healthy,
         failures_tolerated, phase, phase_since, memory_bytes, memory_budget_bytes, user_memory_bytes,
         user_memory_budget_bytes, members]
      properties:
        cluster_id: {type: string}
        node_id: {type: string, description: The id of the receiving node.}
        leader_id: {type: string, nullable: true, description: Null if no leader is known.}
        term: {type: integer, format: uint64}
        commit_index: {type: integer, format: uint64}
        applied_index: {type: integer, format: uint64, description: The last index that the receiving node has applied.}
        format_level: {type: integer, format: uint32}
        time: {type: string, format: date-time, description: The replicated clock.}
        sessions: {type: integer}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
        memory_bytes:
          type: integer
          format: int64
          description: Accounted bytes of the replicated data, which every node holds.
        memory_budget_bytes:
          type: integer
          format: int64
          description: The limit of `memory_bytes`. 0 until a node has reported its memory.
        user_memory_bytes:
          type: integer
          format: int64
          description: The part of `memory_bytes` that users and the sessions of the HTTP API hold.
        user_memory_budget_bytes:
          type: integer
          format: int64
          description: The limit of `user_memory_bytes`, which is the part of the budget that applications leave.
        shed:
          type: array
          x-go-type-skip-optional-pointer: true
          description: |
            The applications and users that have overloaded the receiving node in the last five minutes: at most ten,
            with the highest count first. Absent if there are none.
          items: {$ref: "#/components/schemas/ShedRequests"}
        healthy: {type: boolean, description: There is a leader and all voters are healthy.}
        failures_tolerated:
          type: integer
          description: How many more nodes can fail without loss of quorum. 0 without a leader.
        phase: {$ref: "#/components/schemas/MigrationPhase"}
        phase_since:
          type: string
          format: date-time
          nullable: true
          description: When the phase began. Null while the cluster is open.
        members:
          type: array
          items: {$ref: "#/components/schemas/Member"}
    MigrationPhase:
      type: string
      enum: [open, restoring, closed, migrated]
      description: |
        The cluster serves requests only while it is `open`. `restoring`: a backup or another cluster's data is being
        loaded. `closed`: its sessions are being migrated to another cluster. `migrated`: another cluster serves them.
    Member:
      type: object
      required:
        [id, name, peer_address, api_address, gossip_address, role, healthy, state, applied_index, lag, last_contact_s,
         disk_free_bytes, version, format_level, sentinel_address]
      properties:
        id: {type: string}
        name: {type: string}
        peer_address: {type: string}
        api_address: {type: string}
        gossip_address: {type: string}
        sentinel_address: {type: string, description: Empty if the node has no Redis Sentinel port.}
        role:
          type: string
          description: |
            `leader`, `follower` or `non-voter`; `peer` if the nodes share a storage backend and have no leader.
        healthy:
          type: boolean
          description: The member responds to the leader and is caught up. Without a leader no member is healthy.
        state:
          type: string
          description: |
            `alive` if the member responds to the leader (without a leader: to the receiving node), otherwise
            `unreachable`.
        applied_index: {type: integer, format: uint64, nullable: true, description: Null if unknown.}
        lag:
          type: integer
          format: uint64
          nullable: true
          description: Entries behind the commit index. Null if unknown.
        last_contact_s:
          type: number
          format: double
          nullable: true
          description: Time since the member last responded to the leader. Null if unknown, and for the leader.
        disk_free_bytes:
          type: integer
          format: uint64
          nullable: true
          description: Free space on the disk of the member's data directory. Null if unknown.
        version: {type: string}
        format_level: {type: integer, format: uint32}
    Consistency:
      type: string
      enum: [linearizable, local]
      default: linearizable
    ServiceIndex:
      type: object
      required: [service, paths, protocols, console]
      properties:
        service: {type: string, description: Always `Hydrastore`.}
        paths:
          type: array
          description: The paths of this document, the health checks and the metrics.
          items: {type: string}
        protocols:
          type: array
          description: The HTTP protocols that this listener serves, such as `rest` and `pages`.
          items: {type: string}
        console: {type: string, description: Why this listener does not serve the console. For humans.}
    Health:
      type: object
      required: [status]
      properties:
        status: {type: string, description: "`ok` or `ready`."}
    Problem:
      type: object
      description: A problem document (RFC 9457). `code` is stable and machine-readable; `detail` is for humans.
      required: [type, title, status, detail, code, request_id]
      properties:
        type:
          type: string
          description: "`urn:hydrastore:problem:` followed by the code."
          example: "urn:hydrastore:problem:no_quorum"
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        code:
          type: string
          enum:
            - invalid_request
            - too_large
            - unauthenticated
            - caller_unauthenticated
            - reauthenticate
            - forbidden
            - not_found
            - already_exists
            - conflict
            - version_mismatch
            - history_mismatch
            - idempotency_mismatch
            - throttled
            - session_limit
            - out_of_memory
            - overloaded
            - no_quorum
            - outcome_unknown
            - index_timeout
            - too_stale
            - unavailable
            - internal
        field: {type: string, description: "The invalid parameter, header or member."}
        request_id: {type: string}
        retry_after_s: {type: number, format: double, description: "`Retry-After` with millisecond precision."}
