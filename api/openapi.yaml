openapi: 3.0.3
info:
  title: Hydrastore
  version: "1"
  description: |
    A clustered store for log-in sessions. Every node serves every route; put any load balancer in front.

    **Keys.** A session key is shown once, in the answer that issues it. It travels in `Authorization: Bearer hs_…` (what follows the word is the key, in the format that its policy gives), or, where
    the operator has set a cookie name, in that cookie; never in a URL. A request with a cookie that is not a GET must come from
    the same origin (`Sec-Fetch-Site: same-origin`, or an `Origin` that names this host), else it is 403.

    **Reads** are linearizable: they see every write acknowledged anywhere before they began. `consistency=local` reads the
    asked node's memory alone; the answer tells its `Age`. `min_index` waits until the node has applied that index: pass
    the `Hydrastore-Index` of a write to read it at any node without asking the leader.

    **Errors** are problem documents (RFC 9457) with a stable `code`. 503 means certainly not done: ask again, here or at another
    node, after `Retry-After`. 504 `outcome_unknown` means that the write may have been done.

    **Every answer** has `Cache-Control: no-store` and `X-Request-Id`: the caller's own when it sent one of at most 128
    letters, digits and `.`, `_`, `-` that do not have the form of a key, else a new one.

    **HEAD** is taken wherever `GET` is, and means the same without the body.

    **Limits.** A body has at most 64 KiB, of a log-in without a session key 16 KiB, and over the operator's socket 1 MiB.
    The headers have at most 16 KiB together. Where a key is needed, it is judged before the body is read. Unknown query
    parameters, unknown or repeated members of a JSON body, and bodies where none belongs are 400 and named. Times are RFC
    3339 in UTC with milliseconds; durations are seconds as numbers, to the millisecond.
servers:
  - url: /
security:
  - bearer: []
  - cookie: []
tags:
  - name: session
    description: The called session, meaning the one whose key comes with the request.
  - name: sessions
    description: Sessions of others, by id, user or filter.
  - name: users
    description: Users and their roles. For admins.
  - name: policies
    description: Named timers and rules that sessions follow. For admins.
  - name: applications
    description: Programs whose session libraries keep sessions here over the Redis protocol. For admins.
  - name: cluster
    description: The nodes. For admins.
  - name: service
    description: Health, metrics and this document. No key needed.

paths:
  /v1/sessions:
    post:
      operationId: login
      tags: [sessions]
      summary: Log in
      description: |
        Creates a session and answers with its key, the only time that the key is shown. With `password` anybody may ask, for the
        user named. Without it the caller needs role `service` or `admin` and answers for the user.

        With an `Idempotency-Key` a repeated request makes no second session: it answers with the session made first *and a new
        key*; the first key ends. Wrong passwords are counted by user and address and by address (IPv6: by /64), at all nodes together;
        after too many the answer is 429 for a while. Where cookies are on, a same-origin request of a browser gets the key as a cookie too.

        With `permanent` the log-in makes an API key beside the user's sessions: it replaces none, takes no attributes along and sets no cookie.

        A log-in that comes with the key of an earlier session takes its place: that session ends in the same moment, and if it is the
        same user's or a visitor's, its attributes are carried over, under those of the request. The key is the caller's own, or what a service
        presents in `Hydrastore-Session`. The own key of a service or admin who logs somebody else in only says who asks.
        A permanent session stays: a program can send its API key with a log-in, too.

        Users bring `attributes` and `sealed_attributes` only where the policy says `attributes_write: bearer`, else the answer is 403. A
        service may always: with a `password` it sends its own key, too. What users could write is not carried over to a policy where
        only services can.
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
          description: The new session with its key.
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
      summary: List live sessions
      description: |
        In order of creation, or the newest first with `newest=true`; permanent sessions with `permanent=true`, and only they.
        Without role `admin` a caller must filter by its own user.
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
          description: |
            List the newest session first, and the oldest last. Ask for all pages of a list with the same value.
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
      summary: End all sessions that a filter selects
      description: |
        Ends exactly what the list with the same filters would show at one moment, and answers when all are ended. Needs at
        least one filter, or `all=true` and none.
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
            End every session of the cluster that is not permanent. Where only its node serves a session, of the asked node.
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
      summary: Is this key good?
      description: |
        Answers with the session, its user's roles and its attributes, and counts as a use: the idle timeout begins anew.
        Unknown, expired, revoked and malformed keys are all the same 401.

        A `local` read counts as a use only with `touch=true`, and then it needs the leader like any other read. A `min_index`
        read never does.
      parameters:
        - $ref: "#/components/parameters/SubjectKey"
        - $ref: "#/components/parameters/SubjectClientIP"
        - $ref: "#/components/parameters/SubjectUserAgent"
        - name: touch
          in: query
          description: "`false` only looks: the session is not kept alive by it."
          schema: {type: boolean}
        - name: max_auth_age
          in: query
          description: |
            The user must have proved who it is within so many seconds (`auth_time`), else the answer is 401 `reauthenticate` and the
            check counts for nothing.
          schema: {type: number, format: double, minimum: 0.001, maximum: 315360000}
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200": {$ref: "#/components/responses/CheckedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: logout
      tags: [session]
      summary: Log out
      description: Ends the called session. Answers 204 for a key that opens nothing, too. What was asked for is true.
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
      summary: May this request pass?
      description: |
        For proxies: nginx (`auth_request`), Traefik, Caddy, HAProxy and Envoy ask here before each request of a protected site.
        `deploy/forward-auth` has a configuration for each.

        The proxy passes on the headers of the request. The key comes as the session cookie or as `Authorization: Bearer`. What
        `Authorization` holds for the site itself is skipped. The answer is about the session's user; a visitor's session is 401. It counts as a
        use, like `GET /v1/session`.

        Every method works and means the same. No body is read, and no answer has one. The trouble with a wrong
        address stands in the header `Hydrastore-Problem`.
      parameters:
        - name: role
          in: query
          description: "The session needs the rights of this role, else the answer is 403."
          schema: {type: string, enum: [user, service, admin]}
        - name: policy
          in: query
          description: "The session must be one under this policy, else the answer is 403."
          schema: {type: string}
        - name: max_auth_age
          in: query
          description: "The user must have proved who it is within so many seconds, else the answer is that for a user who is not logged in."
          schema: {type: number, format: double, minimum: 0.001, maximum: 315360000}
        - name: redirect
          in: query
          description: |
            `true` sends browsers to the page `login` in place of a 401. Not for nginx, which makes a 500 of a redirect. Requests of
            scripts still get the 401.
          schema: {type: boolean}
        - name: login
          in: query
          description: |
            The log-in page, as a path of the protected site. Left out, Hydrastore's own (`api.pages.prefix`). It gets the page that was asked for as `return_to`, and `max_auth_age`
            where that is why.
          schema: {type: string}
        - name: status
          in: query
          description: "What yes is. Envoy takes 200 alone for a yes."
          schema: {type: string, enum: ["204", "200"]}
      responses:
        "200":
          description: "Yes, with `status=200`. Has the headers of 204, and no body either."
        "204":
          description: Yes.
          headers:
            Remote-User:
              description: |
                The user's name, percent-encoded in UTF-8: letters and digits of ASCII and `-_.~$&+:=@` stand for themselves.
              schema: {type: string}
            Remote-Groups: {description: "The session's roles in force, joined by commas.", schema: {type: string}}
            Cookie:
              description: |
                Only if the request has the header `Sec-Hydrastore-Filter-Cookies: 1`. The request's cookies without Hydrastore's,
                possibly empty. The proxy sends them to the site instead of the original header.
              schema: {type: string}
        "302":
          description: Nobody is logged in, and `redirect=true` asks for this.
          headers:
            Location: {description: The log-in page., schema: {type: string}}
        "400": {description: "The proxy's configuration asks for something that does not exist."}
        "401":
          description: "Nobody is logged in, or `max_auth_age` asks for a newer proof of who the user is."
          headers:
            WWW-Authenticate: {description: "`Bearer`.", schema: {type: string}}
        "403": {description: The user may not see this.}
        "503":
          description: "It is not known, because the node cannot tell at the moment. Ask another node."
          headers:
            Retry-After: {$ref: "#/components/headers/RetryAfter"}
        default: {description: A defect of the server.}

  /v1/session/touch:
    post:
      operationId: touch
      tags: [session]
      summary: Keep the session alive
      description: |
        A tickle: a use that says nothing else, and no activity. It keeps an inactivity timeout from nothing, and under a policy with
        `no_tickle` it moves no timer at all. `prompt` in the answer says whether the user should be asked to stay. Takes no body.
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
      summary: Give the session another key
      description: |
        Answers with the new key. The session stays what it is, but takes on roles that its user has gained. Takes no body.

        The old key works on for the policy's `rotate_grace_s`, and whoever rotates with it in that time gets the same new key. If the
        session gains a role, the old key ends at once. One of the last 16 old keys that is used after its time ends the session; the
        answer is the one for any unknown key.

        403 with field `device` for a session that is bound to a device: it gets its next key from `/v1/device/refresh` alone.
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
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/device/register:
    post:
      operationId: bindDevice
      tags: [session]
      summary: Bind a session to its user's device
      description: |
        For applications with a cookie of their own: `docs/device-bound.md`. Needs no key: the proof answers the `device_registration` of a log-in.
        Answers with the session's next key. Each key of a bound session ends shortly after the cookie that has it, which lives for
        `cookie_max_age_s`. Takes no body.
      parameters:
        - $ref: "#/components/parameters/DeviceProof"
      responses:
        "200": {$ref: "#/components/responses/IssuedSessionResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/device/refresh:
    post:
      operationId: refreshDevice
      tags: [session]
      summary: Get the next key of a bound session by its device's proof
      description: |
        Needs no key. 403 with the header `Secure-Session-Challenge` where the proof is missing, or answers no good challenge: pass both on to the
        browser, which signs the challenge and asks again. 401: the session has ended, or another device asks. The present key works on until its
        own end. Takes no body.
      parameters:
        - name: session
          in: query
          description: The id of the session. Needed.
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
      summary: Prove anew who the session's user is
      description: |
        With the user's password, or without it by a service that presents its user's key and answers for the user. Sets `auth_time`
        and answers with a new key; the old one ends at once.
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
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session/delegate:
    post:
      operationId: delegate
      tags: [session]
      summary: Make a session for a program that acts for the user
      description: |
        For agents and command lines: the program gets a key of its own, and the user finds its session in lists by the `label`. The
        session ends with the called session, its `parent_id`, in the same moment. It has no role that the parent lacks, begins without
        attributes, and makes no such sessions itself. Nor does a device-bound session. Limits on sessions do not count it; a session has
        at most 64.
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
          description: The program's session with its key.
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
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/OutOfMemory"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/session/attributes:
    patch:
      operationId: patchAttributes
      tags: [session]
      summary: Change the session's attributes
      description: |
        A merge patch of top-level members: `null` removes one, any other value replaces it whole. Counts as a use. Who may
        write is a rule of the session's policy (`attributes_write`).

        Under the policy `tokenizer` the attribute `credentials` of a user with a password here is kept sealed, here and at log-in, as if it were among
        `sealed_attributes`; 409 while there is no `tokenizer.safe_password` (`tokenizer.seal_credentials`).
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
      summary: Change attributes that are kept encrypted
      description: |
        Like a patch of `attributes`, but the values are kept encrypted: not even a backup or a node's disk shows them. Only the
        session's own bearer and services see them, as `sealed_attributes`. A name is either sealed or in the clear; the last patch that
        names it decides. Needs a `tokenizer.safe_password` that all nodes have (else 409).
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
        description: 26 characters of Crockford's base 32, in lower case.
        schema: {type: string}
    get:
      operationId: getSession
      tags: [sessions]
      summary: One session
      description: For its user and admins; for others it does not exist. Never counts as a use.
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
      summary: End one session
      description: For its user and admins; for others it does not exist.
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
      summary: End the sessions of somebody whom an identity provider has logged out
      description: |
        For services and admins that hear of it themselves. With a `sid`, the sessions that were made with it end; otherwise all of the
        `subject`. The provider can also tell Hydrastore directly, at `POST /backchannel-logout`.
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
      summary: A user's live sessions
      description: For the user and admins.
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
      summary: End a user's sessions
      description: |
        For the user and admins. All that the list shows end in one moment, and those of other nodes, too; permanent ones
        with `permanent=true`.
      parameters:
        - $ref: "#/components/parameters/FilterPermanent"
        - name: except
          in: query
          description: "`current` spares the called session."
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
      summary: Follow log-ins, rotations and log-outs
      description: |
        For services and admins. The answer is a stream of server-sent events that does not end by itself. The name of each is its `event`, its data
        an `Event`. `docs/events.md` says how a proxy answers checks from its own memory with it.

        The stream begins with `ready`, and tells each change from there on, once and in order. With `state=true` it begins with `reset`, then one
        `session` for each living session, then `ready`. Whoever sends the id of the last event that it knows as `Last-Event-ID`, to any node, gets what
        came since. If that is not kept any more, the stream begins with `reset` and the state.

        Every two seconds comes a comment `: 2026-03-01T09:30:00.120Z`: all that was acknowledged before that time has been told. After six seconds without
        one the follower goes to another node. An event `end` says why the node ends the stream; its data is a `Problem`.

        Services hear of the sessions that they may check, without addresses and user agents. A key that ends also ends its streams. An open
        stream counts as a use of its key once a minute.
      parameters:
        - name: state
          in: query
          description: Begin with the present state. Without effect where `Last-Event-ID` can be gone on from.
          schema: {type: boolean}
        - name: Last-Event-ID
          in: header
          description: The id of the last event that the follower knows, or the `Hydrastore-Index` of an earlier answer.
          schema: {type: string, minLength: 1, maxLength: 128}
      responses:
        "200":
          description: The stream.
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
      description: In the order of their names.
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
      summary: One user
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
      summary: Change a user
      description: |
        Absent members stay. A new password ends the user's sessions other than the called one, permanent ones only with
        `revoke_permanent`; disabling ends all of them. A new password also lets the user log in at once where it was throttled.
        A user whom only a service or a directory knows, and who has a session, becomes an account by this: so it can be disabled.
        For admins; users may change their own password, with `current_password`. The last enabled admin stays one: 409.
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
      summary: Delete a user and end its sessions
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

  /v1/users/{user}/history:
    parameters:
      - $ref: "#/components/parameters/UserName"
    get:
      operationId: userHistory
      tags: [users]
      summary: What happened to a user
      description: |
        For admins. The newest events come first. They are those of the audit trail of the asked node, whose `audit.file` must
        name a file. One call reads a part of a long trail, so a page may be short or empty though `next_cursor` leads on.
      parameters:
        - name: session_id
          in: query
          description: Only what happened to this session.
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
      summary: Log-ins and log-outs of the last day
      description: For admins. In steps of ten minutes, of the whole cluster, since it began or was restored.
      parameters:
        - $ref: "#/components/parameters/Consistency"
        - $ref: "#/components/parameters/MinIndex"
      responses:
        "200":
          description: The steps.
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
      summary: Let a user or an address log in again at once
      description: |
        Forgets wrong passwords: those for `user` from everywhere, or those from `client_ip` and its network, for all users.
        Name one of the two. For admins. A new password does the same for its user.
      parameters:
        - name: user
          in: query
          description: May be known to a directory only.
          schema: {type: string}
        - name: client_ip
          in: query
          schema: {type: string}
      responses:
        "200":
          description: They are forgotten.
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
      summary: All policies
      description: In the order of their names. There are at most 256, so that one answer holds them all.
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
      summary: One policy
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
      description: Absent members take their default. Living sessions follow the new timers at once; nothing that had ended comes back.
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
      summary: Change a policy
      description: Absent members stay. Living sessions follow the new timers at once; nothing that had ended comes back.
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
      summary: Delete a policy that nobody uses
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
      summary: What a change of a policy would do
      description: Takes the body of `PATCH /v1/policies/{name}`, refuses what that would refuse, and changes nothing.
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
          description: The policy as it would be, and what its sessions would do.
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
      summary: All applications
      description: In the order of their names.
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
        Makes the application's service account, and a permanent key that opens its space of sessions. The key is the password in the
        address that the application's session library gets: `redis://NAME:KEY@HOST:8703`. It is shown once.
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
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/applications/{name}:
    parameters:
      - $ref: "#/components/parameters/ApplicationName"
    get:
      operationId: getApplication
      tags: [applications]
      summary: One application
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
      summary: Change an application
      description: Absent members stay. Its living sessions stay as they are.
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
        default: {$ref: "#/components/responses/AnyProblem"}
    delete:
      operationId: deleteApplication
      tags: [applications]
      summary: Delete an application
      description: |
        Ends its keys and all of its sessions, and removes its account. If the answer is an error, ask again: that does the rest.
      responses:
        "200": {$ref: "#/components/responses/RevokedResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/applications/{name}/keys:
    parameters:
      - $ref: "#/components/parameters/ApplicationName"
    post:
      operationId: issueApplicationKey
      tags: [applications]
      summary: Give an application another key
      description: |
        Earlier keys work until somebody ends them: they are permanent sessions of the application's account.
      responses:
        "201": {$ref: "#/components/responses/IssuedApplicationResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/NotDone"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /v1/limits:
    get:
      operationId: getLimits
      tags: [policies]
      summary: What caps the whole cluster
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
      summary: Change what caps the whole cluster
      description: Fields that are left out stay. A lowered limit ends no session; it is judged at each log-in.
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
      summary: The cluster, as the answering node sees it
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
      summary: Invite the node that waits at an address
      description: It joins as a non-voter and is promoted when it keeps up.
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
      description: Refused with 409 when the cluster would lose its majority by it.
      parameters:
        - name: id
          in: path
          required: true
          description: The node's id, as in the list of members.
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
      summary: Hand the leadership on
      description: To the voter named, or to the one that is most up to date.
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

  /v1/cluster/reseal:
    post:
      operationId: reseal
      tags: [cluster]
      summary: Seal anew what earlier safe passwords have sealed
      description: |
        Works on one page of the sessions; ask again with `next_cursor` until it is null. When `left` is 0, earlier passwords can leave
        `tokenizer.safe_password_previous`. Where sessions are kept in a store `left` is null, for nobody counts: there they can when all servers have the new
        password and all pages together have sealed 0 values anew.
      parameters:
        - $ref: "#/components/parameters/Cursor"
      responses:
        "200":
          description: What this page came to.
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
      summary: Save all that the cluster holds, as a file
      description: |
        For admins and operators. The file holds everything that was acknowledged before the request. The cluster goes on serving. The file's first line
        says when and where it was made; its last 32 bytes are the SHA-256 of all before them. A file without them is not whole. It holds hashes of keys
        and passwords and sealed attributes. Values written over the Redis protocol can contain valid session IDs. The content is
        encrypted and authenticated with the node's current encryption key, if it has one. The audit trail records `backup_started`.
      responses:
        "200":
          description: The file.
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
      summary: Replace all that the cluster holds by a backup
      description: |
        For operators at the node's own socket. The node reads and verifies the whole file before it changes anything. Then the cluster serves nobody until
        everything is there. A restore that breaks off is repeated. Indexes of before are refused afterwards with 409 `history_mismatch`.
      parameters:
        - name: sessions
          in: query
          description: "Must be given. `keep` makes the sessions of the backup good again, also those that were ended since. `drop` omits them, except application keys."
          schema: {$ref: "#/components/schemas/RestoredSessions"}
        - name: extend
          in: query
          description: Add the time since the backup to all deadlines of sessions. Otherwise it counts as time without use.
          schema: {type: boolean}
        - name: migration
          in: query
          description: |
            For `hydrastore migrate`. `check` reads the file, answers what stands in the way of a move, and changes nothing. `fill` brings everything; the
            cluster serves after the step `finish`. 409 `exists`: it was moved here before.
          schema: {$ref: "#/components/schemas/RestoreMigration"}
        - name: replace
          in: query
          description: "With `move`: forget what the cluster holds. Otherwise it must be empty."
          schema: {type: boolean}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: What the backup has brought. The cluster serves it.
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
      summary: Does the cluster serve, or are its sessions being moved?
      description: For operators at the node's own socket, as all routes of a move; `hydrastore migrate` uses them.
      responses:
        "200":
          description: Where a move stands.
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
      summary: Take a step of a move
      description: |
        1. `close`: the cluster serves nobody from here on and does not change.
        2. Its backup is restored into the other cluster, with `move=fill`.
        3. `leave`: the other cluster, `target`, has the sessions. From here on this one does not open by itself.
        4. `finish`, at the other cluster, which serves from here on.

        `open` lets a closed cluster serve again; with `number`, only if it was not closed again since. With `force` it also opens one whose sessions were
        moved, with what it held, and one that is being filled, empty.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MigrationStep"}
      responses:
        "200":
          description: Where the move stands now.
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

  /livez:
    get:
      operationId: livez
      x-unknown-parameters-ignored: true
      tags: [service]
      summary: Does the process answer?
      description: "`HEAD` and `OPTIONS` get the same status. Unknown query parameters are ignored."
      security: []
      responses:
        "200": {$ref: "#/components/responses/HealthResponse"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /readyz:
    get:
      operationId: readyz
      x-unknown-parameters-ignored: true
      tags: [service]
      summary: Should a load balancer send requests here?
      description: |
        200 when a linearizable read would succeed within the request timeout; 503 while starting, catching up, draining, or
        without a leader for longer than that.

        `HEAD` and `OPTIONS` get the same status. So do `OPTIONS /` and `OPTIONS *`, which load balancers ask when nobody has told
        them a path. Unknown query parameters are ignored.
      security: []
      parameters:
        - name: for
          in: query
          description: "`local` asks for local reads alone: they go on without a leader until the data is too old."
          schema: {type: string, enum: [local]}
      responses:
        "200": {$ref: "#/components/responses/HealthResponse"}
        "503": {$ref: "#/components/responses/NotDone"}
        default: {$ref: "#/components/responses/AnyProblem"}

  /metrics:
    get:
      operationId: metrics
      tags: [service]
      summary: Metrics in the format of Prometheus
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
      summary: This document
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
      description: A session key. Off unless the operator has set a cookie name; the name is the operator's, after `__Host-`.

  parameters:
    Consistency:
      name: consistency
      in: query
      description: "`local` reads this node's memory without asking anybody."
      schema: {$ref: "#/components/schemas/Consistency"}
    MinIndex:
      name: min_index
      in: query
      description: |
        Answer from this node once it has applied this index (of a `Hydrastore-Index`). 409 `history_mismatch` when the index
        is of another history, 504 `index_timeout` when the node does not get there in time.
      schema: {type: string, maxLength: 128, example: "1:4711"}
    Limit:
      name: limit
      in: query
      description: At most so many items.
      schema: {type: integer, minimum: 1, maximum: 1000, default: 100}
    Cursor:
      name: cursor
      in: query
      description: The `next_cursor` of the page before.
      schema: {type: string, maxLength: 1024}
    FilterUser:
      name: user
      in: query
      description: |
        Sessions of this user. `shop/42` is the user whom the application `shop` knows as 42; `shop/` are its visitors.
      schema: {type: string}
    FilterUserPrefix:
      name: user_prefix
      in: query
      description: Sessions of users whose names begin with this text, in any case.
      schema: {type: string}
    FilterClientIP:
      name: client_ip
      in: query
      description: Sessions of this client address.
      schema: {type: string}
    FilterPolicy:
      name: policy
      in: query
      description: Sessions under this policy.
      schema: {type: string}
    FilterIdleLongerThan:
      name: idle_longer_than
      in: query
      description: Sessions not used for longer than so many seconds. Exact to the touch window of their policy; to a minute where no timer moves with use.
      schema: {type: number, format: double, minimum: 0.001, maximum: 315360000}
    FilterPermanent:
      name: permanent
      in: query
      description: Permanent sessions, which are listed apart, instead of the others.
      schema: {type: boolean, default: false}
    FilterApplication:
      name: application
      in: query
      description: Sessions that this application keeps over the Redis protocol.
      schema: {type: string}
    ApplicationName:
      name: name
      in: path
      required: true
      description: The application's name, in any case.
      schema: {type: string}
    IfMatch:
      name: If-Match
      in: header
      description: 'Change only if this is the current version: an `ETag`, like `"4711"`. `*` means any.'
      schema: {type: string}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: Any text of 1 to 255 printable ASCII characters, new for each new intent. Remembered for ten minutes.
      schema: {type: string, minLength: 1, maxLength: 255}
    ReplacedKey:
      name: Hydrastore-Session
      in: header
      description: The key of an earlier session of the client, which the log-in takes the place of. For services and admins only.
      schema: {type: string}
    SubjectKey:
      name: Hydrastore-Session
      in: header
      description: The key of the user for whom a service or admin asks, with its own key in `Authorization`.
      schema: {type: string}
    DeviceProof:
      name: Secure-Session-Response
      in: header
      description: The header of this name that the browser has sent; absent where it has sent none.
      schema: {type: string}
    SubjectClientIP:
      name: Hydrastore-Client-IP
      in: header
      description: The address of that user's client. Only with `Hydrastore-Session`.
      schema: {type: string}
    SubjectUserAgent:
      name: Hydrastore-User-Agent
      in: header
      description: The user agent of that user's client, cut to 512 bytes. Only with `Hydrastore-Session`.
      schema: {type: string}
    UserName:
      name: user
      in: path
      required: true
      description: |
        The user's name, in any case. `shop%2F42` is the user whom the application `shop` knows as 42.
      schema: {type: string}

  headers:
    Index:
      description: The log index of the write, or one that the read has seen. For `min_index`.
      schema: {type: string, example: "1:4711"}
    ETag:
      description: The version of what was answered, for `If-Match`.
      schema: {type: string, example: '"4711"'}
    Location:
      description: Path of what was created.
      schema: {type: string}
    Age:
      description: Of reads that did not ask the leader. The age of the data in whole seconds, rounded up.
      schema: {type: integer}
    AgeMs:
      description: The same in milliseconds, rounded up.
      schema: {type: integer}
    CacheControl:
      description: Always no-store.
      schema: {type: string}
    RetryAfter:
      description: Seconds to wait before asking again, where waiting helps.
      schema: {type: integer}

  responses:
    DeviceChallenge:
      description: The device has to sign a challenge.
      headers:
        Secure-Session-Challenge:
          description: The challenge in quotes. The browser wants `;id="NAME"` behind it, with the name that it was given for the session.
          schema: {type: string}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    IssuedSessionResponse:
      description: The session with its new key.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
        ETag: {$ref: "#/components/headers/ETag"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/IssuedSession"}
    CheckedSessionResponse:
      description: The session is alive.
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
      description: All are ended.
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
      description: The cluster's limits.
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
      description: The application with its new key.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/IssuedApplication"}
    Done:
      description: Done.
      headers:
        Hydrastore-Index: {$ref: "#/components/headers/Index"}
    HealthResponse:
      description: Yes.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Health"}
    Invalid:
      description: "`invalid_request`, or `too_large` for one field: the request breaks a rule; `field` names where."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Unauthenticated:
      description: |
        `unauthenticated`: the key or the password is not good. `field`, where given, names the header whose key it is.
        `caller_unauthenticated`: the caller's own key is not good, and the request is about somebody else: it presents a user's key in
        `Hydrastore-Session`, or logs a user in by password from a named client. The user may be logged in still. A service that gets this
        takes a new key for itself, and asks again.
        `reauthenticate`: the key is good, but `max_auth_age` asks for a newer proof of who the user is.
      headers:
        WWW-Authenticate:
          description: "`Bearer`."
          schema: {type: string}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Forbidden:
      description: "`forbidden`: the caller is known and may not do this, or a cookie came from another origin."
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
        `conflict`: the user was changed meanwhile; log in again. `session_limit`: as many sessions live as a limit allows, which refuses
        more; `field` names the limit (`cluster`: that of `/v1/limits`).
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Conflict:
      description: "`already_exists`, `conflict` (something changed meanwhile, or forbids it) or `history_mismatch`."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    VersionMismatch:
      description: "`version_mismatch`: `If-Match` names another version than the current one."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    TooLarge:
      description: "`too_large`: the body has more than 64 KiB, or 16 KiB where no session key is known to be good."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    UnsupportedMediaType:
      description: "`invalid_request`: the body's `Content-Type` is not JSON."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    IdempotencyMismatch:
      description: "`idempotency_mismatch`: the `Idempotency-Key` was used with another request before."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Throttled:
      description: |
        `throttled`: too many passwords were wrong for this user from this address (`field` is `user`), or for all users from this
        address. The address's network (IPv4 /24, IPv6 /48) has limits of its own. This password was not looked at, right or wrong. Other nodes
        answer the same.
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    OutOfMemory:
      description: "`out_of_memory`: the cluster's memory budget is exhausted, and nothing was done. Deletes and logins of admins still work."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    NotDone:
      description: |
        Certainly not done: `no_quorum`, `overloaded`, `unavailable` (starting or draining) or `too_stale` (local reads). Ask
        again, here or at another node.
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Unknown:
      description: "`outcome_unknown`: the write may have been done. `index_timeout`: this node did not reach `min_index` in time."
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
        user: {type: string, description: "Case does not matter. Needed, unless it is a `visitor`."}
        anonymous:
          type: boolean
          description: |
            Nobody has logged in yet: the service makes a session without a user. A log-in that comes with its key in `Hydrastore-Session`
            takes its place, with its attributes, whoever the user is.
        password:
          type: string
          format: password
          description: Left out by a service or admin that answers for the user.
        policy:
          type: string
          description: One of the user's policies (services and admins may name any). Left out, the user's first.
        permanent:
          type: boolean
          description: No timer ends the session, and it takes nobody's place. Its policy must allow that.
        idle_timeout_s:
          type: number
          format: double
          minimum: 0
          description: |
            Idle timeout of this session alone; 0 = none. Left out, the policy's. A longer one than that is for services and admins.
        revoke_session_id:
          type: string
          description: |
            The id of another session of the user's. It ends in the same moment, if the log-in is taken. So the user can choose what makes
            room where `session_limit` refuses. One that has ended already is passed over.
        attributes: {$ref: "#/components/schemas/Attributes"}
        sealed_attributes: {$ref: "#/components/schemas/SealedAttributes"}
        client_ip:
          type: string
          description: The address of the user's client. For services and admins only.
        user_agent:
          type: string
          description: The user agent of the user's client, cut to 512 bytes. For services and admins only.
        label: {$ref: "#/components/schemas/Label"}
        identity: {$ref: "#/components/schemas/Identity"}
    Label:
      type: string
      description: What the user calls the session in lists, such as `phone`. One line of at most 64 bytes.
    Identity:
      type: object
      additionalProperties: false
      required: [issuer, subject]
      description: |
        Whom an OpenID Connect provider knows the user as, from its ID token, so that the provider can end the session. Kept as hashes.
        For services and admins only.
      properties:
        issuer: {type: string, description: The claim `iss`.}
        subject: {type: string, description: The claim `sub`.}
        sid: {type: string, description: "The claim `sid`, if there is one."}
    IdentityLogout:
      type: object
      additionalProperties: false
      required: [issuer]
      description: A subject or a `sid` is needed.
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
          description: Left out or 0, the session ends with its parent only.
        user_agent: {type: string, description: "What the program is, cut to 512 bytes. Left out, that of the request."}
    Event:
      type: object
      description: The data of an event of `GET /v1/events`. What does not apply is left out.
      required: [event, time]
      properties:
        id: {type: string, description: The place in the log. Missing while the present state is told.}
        event:
          type: string
          enum:
            [login, login_repeated, login_after_revoke, key_rotated, reauthenticated, session_ended, user_sessions_revoked, user_created, user_changed, user_deleted,
             reset, session, ready]
        time: {type: string, format: date-time, description: Of the log. It never goes back.}
        user: {type: string, description: Whom it is about. Empty for a visitor.}
        former_user: {type: string, description: The user's name until now.}
        session_id: {type: string, description: The session. Without it the event concerns all sessions of the user.}
        except_session_id: {type: string, description: The one session that lives on.}
        number: {type: integer, format: uint64, description: The session's number among the user's.}
        policy: {type: string}
        application: {type: string, description: The application that keeps the session over the Redis protocol.}
        client_ip: {type: string, description: Where the user logged in. For admins.}
        user_agent: {type: string, description: What the client said that it is. For admins.}
        method: {type: string, description: "How a log-in was proved: `password`, `directory`, `trusted` by a service, `application`."}
        cause: {type: string, description: "Why the session ended, as in the audit trail: `logout`, `idle`, `absolute`, `revoked` …"}
        permanent: {type: boolean, description: The sessions are permanent ones.}
        disabled: {type: boolean, description: The user may not log in.}
        reason:
          type: string
          description: "Why there is a `reset`: `asked`; `not_kept`, as the events since are gone; `history`, as the cluster was restored."
    Credentials:
      type: object
      additionalProperties: false
      properties:
        password:
          type: string
          format: password
          description: Left out by a service that answers for the user.
    Method:
      type: string
      enum: [delegation, directory, password, service]
      description: |
        `password`: the password of the user's account was verified. `directory`: a directory verified one. `service`: a service
        answered for the user. `delegation`: it has not; the session is a program's, and `auth_time` is its parent's.
    Session:
      type: object
      required:
        [id, number, user, policy, created_at, last_used_at, expires_at, idle_timeout_s, permanent, prompt, attributes_version, auth_time,
         methods]
      properties:
        id: {type: string, description: Public handle. Opens nothing.}
        number: {type: integer, format: uint64, description: "1, 2, 3 … per user."}
        user: {type: string, description: Empty for a visitor.}
        policy: {type: string}
        created_at: {type: string, format: date-time}
        last_used_at: {type: string, format: date-time, description: "The last recorded use. Exact to the touch window of the policy; to a minute where no timer moves with use."}
        expires_at:
          type: string
          format: date-time
          nullable: true
          description: The earliest moment at which the session ends if nobody uses it. Null when it does not end by itself.
        idle_timeout_s: {type: number, format: double, description: "0 = none, -1 = permanent."}
        permanent: {type: boolean, description: No timer ends it.}
        prompt:
          type: boolean
          description: |
            The user should be asked to stay: within a minute the session ends through inactivity. Any activity, which is every use but
            a touch, is the answer.
        client_ip: {type: string, description: Absent when unknown.}
        user_agent: {type: string, description: Absent when unknown.}
        attributes_version: {type: integer, format: uint64}
        auth_time: {type: string, format: date-time, description: When the user last proved who it is.}
        methods:
          type: array
          items: {$ref: "#/components/schemas/Method"}
          description: How it has, since log-in.
        application: {type: string, description: The application that keeps the session over the Redis protocol. Absent for other sessions.}
        anonymous: {type: boolean, description: Nobody has logged in yet. Absent otherwise.}
        label: {type: string, description: What its user calls the session. Absent when that is nothing.}
        parent_id: {type: string, description: The session that this one acts for and ends with. Absent unless it is a program's.}
        device_bound: {type: boolean, description: "Its keys end soon, and only its user's device gets the next one. Absent otherwise."}
    CheckedSession:
      allOf:
        - $ref: "#/components/schemas/Session"
        - type: object
          required: [roles, rotate, attributes]
          properties:
            roles:
              type: array
              items: {$ref: "#/components/schemas/Role"}
              description: In force. Those that the session was given, as far as its user still has them.
            rotate:
              type: boolean
              description: |
                Rotate the session: its user has other roles now, or the presented key was rotated already and ends soon.
            attributes: {$ref: "#/components/schemas/Attributes"}
            sealed_attributes: {$ref: "#/components/schemas/SealedAttributes"}
    IssuedSession:
      allOf:
        - $ref: "#/components/schemas/Session"
        - type: object
          required: [key, attributes]
          properties:
            key: {type: string, description: The secret. Shown here and never again.}
            device_registration:
              type: string
              description: The challenge with which a browser binds the session to its device. Absent where its policy has `device_bound` off.
            cookie_max_age_s: {type: integer, description: How long the cookie of a device-bound session lives. Absent for others.}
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
        The id of the node whose sessions the answer speaks of, where only the node that made a session serves it
        (`user.sessionPersistence: false`). Absent: they are all of the cluster's.
    Revoked:
      type: object
      required: [revoked]
      properties:
        revoked: {type: integer, description: Sessions that were alive and are ended now.}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
    Unlocked:
      type: object
      required: [counters]
      properties:
        counters:
          type: integer
          description: How many counters of addresses and networks were forgotten. 0 = no wrong password was counted.
    Resealed:
      type: object
      required: [resealed, left, next_cursor]
      properties:
        resealed: {type: integer, description: Values of this page that were sealed anew.}
        left: {type: integer, nullable: true, description: Values in the whole cluster that earlier safe passwords still seal; null where nobody counts them.}
        next_cursor: {type: string, nullable: true, description: Null on the last page.}
    Migration:
      type: object
      required: [phase, origin, target, number, at, users, sessions]
      properties:
        phase: {$ref: "#/components/schemas/MigrationPhase"}
        origin: {type: string, nullable: true, description: "The backup or cluster that fills this one, or has filled it."}
        target: {type: string, nullable: true, description: "The cluster that serves the sessions; null unless they were moved."}
        number: {type: integer, format: uint64, nullable: true, description: "Which filling or closing it is, of all; null while open."}
        at: {type: string, format: date-time, nullable: true, description: "Since when the cluster has not served; null while open."}
        users: {type: integer, description: Users with an account.}
        sessions: {type: integer, description: Sessions that are there; those whose time is over may be among them.}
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
        regained_total: {type: integer, description: How many there are. The node logs all of them.}
        time: {type: string, format: date-time, description: When the backup was made.}
        users: {type: integer, description: Users with an account.}
        sessions: {type: integer}
        timed_out: {type: integer, description: Sessions left out because they have timed out since the backup.}
        origin: {type: string, description: "With `move=fill`: for the step `finish`."}
        number: {type: integer, format: uint64, description: "With `move=fill`: the number for the step `finish`."}
    RegainedAccess:
      type: object
      required: [user, reasons]
      properties:
        user: {type: string}
        session_id: {type: string, description: The ID of the application key.}
        reasons:
          type: array
          description: "`recreated`, `enabled`, `older_password`, `more_roles` or `application_key`."
          items: {type: string}
    MigrationStep:
      type: object
      required: [step]
      properties:
        step: {type: string, enum: [close, open, leave, finish]}
        number: {type: integer, format: uint64, description: "With `leave`, and optionally `open`: as `close` was answered. With `finish`: as the restore was."}
        force: {type: boolean, description: "With `open`."}
        target: {type: string, description: "With `leave`: the id of the cluster that has the sessions."}
        origin: {type: string, description: "With `finish`: as the restore was answered."}
        users: {type: integer, description: "With `finish`: how many the cluster must hold."}
        sessions: {type: integer, description: "With `finish`: how many the cluster must hold."}
    Attributes:
      type: object
      description: |
        Named values: at most 64, names of at most 128 bytes, values of at most 4 KiB of JSON, 16 KiB together. A sealed
        value takes 33 bytes more. Names that begin with `hydrastore.` are reserved.
      additionalProperties: {}
    SealedAttributes:
      type: object
      description: |
        Attributes that are kept encrypted, within the limits of `attributes`. Answers show them to the session's own bearer and to
        services; the member is absent when there are none, or not for this caller.
      additionalProperties: {}
    AttributePatch:
      type: object
      description: Null removes, any other value replaces whole.
      additionalProperties: {nullable: true}
    Role:
      type: string
      enum: [user, service, admin]
      description: |
        `user` has its own sessions, `service` creates and checks sessions for users, `admin` may do everything.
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
            Those that the user may log in under. The first is the default. Empty: `default` and the policies of all protocols.
        disabled: {type: boolean}
        has_password: {type: boolean}
        md5_login: {type: boolean, description: Log-ins by the MD5 of the password are taken. See UserChange.}
        sessions: {type: integer, description: Live sessions.}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
        created_at: {type: string, format: date-time}
        version: {type: integer, format: uint64}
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
        user: {type: string, description: At most 128 bytes. Trimmed; case does not matter.}
        password:
          type: string
          format: password
          description: 8 characters to 1,024 bytes. Left out, only services can log the user in.
        roles:
          type: array
          items: {$ref: "#/components/schemas/Role"}
          description: Left out, `user`.
        policies:
          type: array
          items: {type: string}
          description: At most 16. Left out or empty, `default` and the policies of all protocols.
        disabled: {type: boolean}
        md5_login: {type: boolean, description: See UserChange.}
    UserChange:
      type: object
      additionalProperties: false
      properties:
        user: {type: string, description: "A new name. The user's sessions go on. 409 `exists`: somebody has it."}
        password: {type: string, format: password}
        current_password:
          type: string
          format: password
          description: Needed with a new password for the session's own user, be it an admin, and refused in any other change.
        roles:
          type: array
          items: {$ref: "#/components/schemas/Role"}
        policies:
          type: array
          items: {type: string}
        disabled: {type: boolean}
        md5_login:
          type: boolean
          description: |
            Let the user log in by the MD5 of its password, or by an answer to a challenge, where a protocol beside this one takes that. The
            cluster then keeps that MD5, sealed with `tokenizer.safe_password`, without which this is refused with `conflict`. It keeps it from
            the user's next log-in with the password, or change of it, on, and removes it with `false`.
        revoke_permanent: {type: boolean, description: Let a new password end permanent sessions too.}
    Application:
      type: object
      required:
        [name, framework, profile, warnings, session_patterns, max_memory_bytes, eviction, scripts, policy, user_field, realm, sessions, usage, created_at]
      properties:
        name: {type: string}
        framework: {$ref: "#/components/schemas/Framework"}
        profile: {$ref: "#/components/schemas/Profile"}
        session_patterns: {$ref: "#/components/schemas/SessionPatterns"}
        max_memory_bytes: {$ref: "#/components/schemas/MaxMemoryBytes"}
        eviction: {$ref: "#/components/schemas/Eviction"}
        scripts: {type: boolean, description: Whether it may run Lua scripts. True for a new application.}
        policy: {type: string}
        user_field: {type: string, description: "Empty: as in the profile."}
        realm: {type: string}
        sessions: {type: integer, description: Live sessions.}
        created_at: {type: string, format: date-time}
        usage: {$ref: "#/components/schemas/ApplicationUsage"}
        warnings:
          type: array
          items: {type: string}
          description: Why a revocation may leave a user of this application logged in, and the remedy.
    Framework:
      type: string
      description: |
        The name of a built-in profile. If it and `profile` are empty, it is detected at the first login. A change reclassifies stored keys.
    Profile:
      type: string
      description: The YAML source of an own profile, at most 8 KiB. It excludes `framework`.
    SessionPatterns:
      type: array
      items: {type: string}
      description: |
        The names of the application's session keys, in addition to those of its profile. `{id}` stands for the session id and `*`
        for any text, as in `myapp:{id}`. All other keys are plain.
    MaxMemoryBytes:
      type: integer
      format: int64
      description: The application's memory quota. 0, the default, is an equal share of the cluster's budget.
    Eviction:
      type: string
      enum: [anonymous, volatile-ttl, noeviction]
      description: |
        The keys that the application loses at its memory quota. `anonymous`, the default: anonymous sessions, oldest first. `volatile-ttl`:
        those, then plain keys with a TTL. `noeviction`: none. When nothing can be evicted, writes fail with `OOM`.
    ApplicationUsage:
      type: object
      required: [memory_bytes, quota_bytes, user_sessions, unreadable_sessions, plain_keys, incidents]
      properties:
        memory_bytes: {type: integer, format: int64, description: "Accounted bytes of sessions, plain keys, scripts and subscriptions."}
        quota_bytes: {type: integer, format: int64, description: The quota in force. 0 until the cluster has a memory budget.}
        user_sessions: {type: integer, description: Sessions with a recognised user.}
        unreadable_sessions: {type: integer, description: Sessions whose last value the profile could not parse.}
        plain_keys: {type: integer, description: Keys that are not sessions.}
        incidents:
          type: array
          items: {$ref: "#/components/schemas/Incident"}
    Incident:
      type: object
      description: Counts one failure of an application in the whole cluster. Client libraries often hide these failures.
      required: [kind, detail, count, last_at]
      properties:
        kind:
          type: string
          description: "`unsupported_command`, `too_large`, `stale_write`, `out_of_memory`, `evicted`, `script_limit`, `login_after_revoke` or `hidden_pattern`."
        detail: {type: string, description: "A command's name, a session prefix or a key class; never a key or value."}
        count: {type: integer, format: int64}
        last_at: {type: string, format: date-time}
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
            key: {type: string, description: The secret. Shown here and never again.}
            address:
              type: string
              description: |
                What the application's session library needs, with the key: `redis://shop:KEY@HOST:8703`. Its host is the one that this
                request has asked. Absent: this node does not speak the Redis protocol.
    NewApplication:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string, description: Of its account. At most 128 bytes; case does not matter.}
        framework: {$ref: "#/components/schemas/Framework"}
        profile: {$ref: "#/components/schemas/Profile"}
        session_patterns: {$ref: "#/components/schemas/SessionPatterns"}
        max_memory_bytes: {$ref: "#/components/schemas/MaxMemoryBytes"}
        eviction: {$ref: "#/components/schemas/Eviction"}
        scripts: {type: boolean, description: Whether it may run Lua scripts. True for a new application.}
        policy: {type: string, description: "Of its sessions. Left out, `application`."}
        user_field:
          type: string
          description: |
            Where a session's value names its user, such as `passport.user`. Left out, as in the profile. `none`: nowhere.
        realm:
          type: string
          description: |
            Whose users they are. Applications that share a table of users say the same here. Left out, the application's own; `cluster`: the
            users of this cluster.
    ApplicationChange:
      type: object
      additionalProperties: false
      properties:
        framework: {$ref: "#/components/schemas/Framework"}
        profile: {$ref: "#/components/schemas/Profile"}
        session_patterns: {$ref: "#/components/schemas/SessionPatterns"}
        max_memory_bytes: {$ref: "#/components/schemas/MaxMemoryBytes"}
        eviction: {$ref: "#/components/schemas/Eviction"}
        scripts: {type: boolean, description: Whether it may run Lua scripts. True for a new application.}
        policy: {type: string, description: "Of its sessions. Left out, `application`."}
        user_field:
          type: string
          description: |
            Where a session's value names its user, such as `passport.user`. Left out, as in the profile. `none`: nowhere.
        realm:
          type: string
          description: |
            Whose users they are. Applications that share a table of users say the same here. Left out, the application's own; `cluster`: the
            users of this cluster.
    AttributesLocation:
      type: string
      enum: [shared, local]
      description: |
        Where the attributes of the policy's sessions are. `shared`, the default: at every node. `local`: in the memory of the node that wrote
        them, and of no other; they go with it, or with the session, are outside of what is guaranteed, and have no version: `If-Match` is 400,
        as are sealed attributes.
    AttributesWrite:
      type: string
      enum: [service, bearer]
      description: "`service`: only services and admins write attributes. `bearer`: also whoever presents the session's own key."
    BindAddress:
      type: string
      enum: ["off", log, strict]
      description: |
        What the client's address at log-in means. `log`: uses at another address are counted and logged. `strict`: there the key is
        unknown, and log-ins need an address. All addresses of one IPv6 /64 are the same client.
    KeyFormat:
      type: string
      enum: [native, hex32, hex64, alnum25, ws]
      description: |
        What the keys of log-ins look like from now on; those that are there work on. `native`: `hs_` and 48 characters, 256 bits and a checksum.
        `hex32`: 32 lower-case hex digits, 128 bits. `hex64`: 64, 256 bits. `alnum25`: 25 letters and digits, 148 bits. `ws`:
        `ws:<user>:<number>:<auth>`, the user escaped as in a query and 22 letters and digits, 130 bits. A rotated key's successor has the format of that key.
    DeviceBinding:
      type: string
      enum: ["off", offer, require]
      description: |
        Whether browsers bind the sessions of log-ins from now on to their devices, so that a stolen cookie ends within minutes. `offer`: those
        that can; the sessions of all others stay as they are. `require`: a session that no device was bound to within a minute ends.
        Permanent sessions are never bound.
    PolicySettings:
      type: object
      additionalProperties: false
      properties:
        idle_timeout_s: {type: number, format: double, minimum: 0, description: 0 = none. Default 1800.}
        absolute_lifetime_s: {type: number, format: double, minimum: 0, description: Since log-in. 0 = none. Default 43200.}
        inactivity_timeout_s:
          type: number
          format: double
          minimum: 0
          description: |
            After so long without activity (touches are none) a session prompts, and a minute later it ends. 0, the default, = none.
        no_tickle: {type: boolean, description: Touches move no timer. Default false.}
        bind_address: {$ref: "#/components/schemas/BindAddress"}
        allow_permanent: {type: boolean, description: Permanent sessions may be made. Default false.}
        allow_longer_idle:
          type: boolean
          description: |
            Users may ask for sessions with a longer idle timeout than the policy's, or with none. Default false: services and admins only.
        touch_window_s:
          type: number
          format: double
          minimum: -1
          description: |
            A use within this time of the last recorded one needs no write; a session may live so much longer for it. 0 = every
            use is written. -1, the default, = a 32nd of the shorter one of idle and inactivity timeout, at most 60.
        attributes: {$ref: "#/components/schemas/AttributesLocation"}
        attributes_write: {$ref: "#/components/schemas/AttributesWrite"}
        rotate_grace_s:
          type: number
          format: double
          minimum: 0
          description: How long a key works on after its rotation, at most 3600. 0 = not at all. Default 30.
        key_format: {$ref: "#/components/schemas/KeyFormat"}
        device_bound: {$ref: "#/components/schemas/DeviceBinding"}
        max_sessions_per_user:
          type: integer
          minimum: 0
          maximum: 10000
          description: Sessions of one user that may live under this policy. 0, the default, = no such limit.
        max_sessions_per_address:
          type: integer
          minimum: 0
          maximum: 10000
          description: |
            Sessions from one client address (IPv6: one /64) that may live under this policy. 0, the default, = no such limit. Sessions without a client
            address are neither bound nor counted.
        max_sessions:
          type: integer
          minimum: 0
          maximum: 67108864
          description: Sessions that may live under this policy in all. 0, the default, = no such limit.
        on_limit: {$ref: "#/components/schemas/OnLimit"}
        single_session: {type: boolean, description: A log-in ends the user's other sessions under this policy. Default false.}
        count_permanent:
          type: boolean
          description: |
            Permanent sessions count towards this policy's limits, and are refused at them. Nothing evicts them: where they alone fill a
            limit, log-ins are refused. Default false.
    OnLimit:
      type: string
      enum: [reject, evict_oldest, evict_idle]
      description: |
        What a log-in does that would exceed a limit. `refuse`, the default: it fails with `session_limit`. `evict_oldest`: it ends the
        session created first. `evict_idle`: the one used longest ago, exact to the touch window.
    LimitsChange:
      type: object
      additionalProperties: false
      properties:
        max_sessions: {type: integer, minimum: 0, maximum: 67108864, description: Sessions that may live in the cluster. 0 = no such limit.}
        on_limit: {$ref: "#/components/schemas/OnLimit"}
    Limits:
      type: object
      required: [max_sessions, on_limit, version]
      properties:
        max_sessions: {type: integer}
        on_limit: {$ref: "#/components/schemas/OnLimit"}
        version: {type: integer, format: uint64, description: 0 = never changed.}
    Policy:
      type: object
      required:
        [name, idle_timeout_s, absolute_lifetime_s, inactivity_timeout_s, no_tickle, touch_window_s, effective_touch_window_s,
         bind_address, attributes, attributes_write, allow_permanent, allow_longer_idle, rotate_grace_s, key_format, device_bound, version, max_sessions_per_user, max_sessions_per_address,
         max_sessions, on_limit, single_session, count_permanent]
      properties:
        name: {type: string}
        idle_timeout_s: {type: number, format: double}
        absolute_lifetime_s: {type: number, format: double}
        inactivity_timeout_s: {type: number, format: double}
        no_tickle: {type: boolean}
        touch_window_s: {type: number, format: double, description: As set; -1 = default.}
        effective_touch_window_s: {type: number, format: double, description: What holds.}
        bind_address: {$ref: "#/components/schemas/BindAddress"}
        allow_permanent: {type: boolean}
        allow_longer_idle: {type: boolean}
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
        sessions: {type: integer, description: "Live sessions of the policy, permanent ones included."}
        expire_now: {type: integer, description: "Of them, those that would end at once."}
        expire_sooner: {type: integer, description: "Of them, those that would end earlier than now, but not at once."}
    Activity:
      type: object
      required: [step_s, items]
      properties:
        step_s: {type: integer, description: The length of a step.}
        items:
          type: array
          description: One after the other, the oldest first. The last one is not over.
          items: {$ref: "#/components/schemas/ActivityStep"}
    ActivityStep:
      type: object
      required: [begin, logins, failed_logins, ended, sessions]
      properties:
        begin: {type: string, format: date-time}
        logins: {type: integer, description: Sessions that began. Those of an application's visitors are left out.}
        failed_logins: {type: integer, description: "Wrong passwords, as far as the login throttle counts them."}
        ended:
          type: object
          description: "Sessions that ended, by cause: `logout`, `idle` and so on, as in the audit trail."
          additionalProperties: {type: integer}
        sessions: {type: integer, description: Sessions that were there at the end of the step.}
    History:
      type: object
      required: [items, next_cursor, read_back_to, audited]
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/HistoryEvent"}
        next_cursor: {type: string, nullable: true, description: "Null: this node can read no more of the trail."}
        read_back_to:
          type: string
          format: date-time
          nullable: true
          description: "Everything since then was looked at. Null: the whole trail was."
        audited: {type: boolean, description: "False: the asked node keeps no audit trail that it can read."}
    HistoryEvent:
      type: object
      description: An event of the audit trail. What does not apply is left out.
      required: [time, event, message]
      properties:
        time: {type: string, format: date-time}
        event: {type: string, description: "`login`, `login_failed`, `session_ended` and all others that the audit trail has."}
        message: {type: string, description: "What happened, for people."}
        user: {type: string}
        session_id: {type: string}
        number: {type: integer, format: uint64, description: The session's number among the user's.}
        policy: {type: string}
        client_ip: {type: string, description: Where the user logged in.}
        user_agent: {type: string}
        method: {type: string, description: How a log-in was proved.}
        cause: {type: string, description: Why the session ended.}
        reason: {type: string, description: Why a log-in was refused.}
        actor: {type: string, description: Who did it.}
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
        peer_address: {type: string, description: host:port of the waiting node's peer port.}
    LeaderTransfer:
      type: object
      additionalProperties: false
      properties:
        id: {type: string, description: "A voter's id. Left out, the most up-to-date one."}
    ClusterStatus:
      type: object
      required:
        [cluster_id, node_id, leader_id, term, commit_index, applied_index, format_level, time, sessions, healthy,
         failures_tolerated, phase, phase_since, memory_bytes, memory_budget_bytes, members]
      properties:
        cluster_id: {type: string}
        node_id: {type: string, description: The answering node.}
        leader_id: {type: string, nullable: true, description: Null when none is known.}
        term: {type: integer, format: uint64}
        commit_index: {type: integer, format: uint64}
        applied_index: {type: integer, format: uint64, description: Of the answering node.}
        format_level: {type: integer, format: uint32}
        time: {type: string, format: date-time, description: The replicated clock.}
        sessions: {type: integer}
        sessions_node: {$ref: "#/components/schemas/SessionsNode"}
        memory_bytes: {type: integer, format: int64, description: "Accounted bytes of the replicated data, which every node holds."}
        memory_budget_bytes: {type: integer, format: int64, description: The limit of memory_bytes. 0 until a node has reported its memory.}
        healthy: {type: boolean, description: There is a leader and all voters are healthy.}
        failures_tolerated: {type: integer, description: Servers that may still be lost while a majority stays. 0 without a leader.}
        phase: {$ref: "#/components/schemas/MigrationPhase"}
        phase_since: {type: string, format: date-time, nullable: true, description: Null while it is open.}
        members:
          type: array
          items: {$ref: "#/components/schemas/Member"}
    MigrationPhase:
      type: string
      enum: [open, restoring, closed, migrated]
      description: |
        Whether the cluster serves: `open`. It serves nobody while a backup or another cluster's sessions are brought into it (`filling`), while its own
        sessions are being moved (`closed`), and after that (`moved`).
    Member:
      type: object
      required:
        [id, name, peer_address, api_address, gossip_address, role, healthy, state, applied_index, lag, last_contact_s,
         disk_free_bytes, version, format_level]
      properties:
        id: {type: string}
        name: {type: string}
        peer_address: {type: string}
        api_address: {type: string}
        gossip_address: {type: string}
        role: {type: string, description: "leader, follower or non-voter; peer where no server leads, because all share a store"}
        healthy: {type: boolean, description: "It answers the leader and keeps up. Without a leader no member is healthy."}
        state: {type: string, description: "alive: it answers the leader; without a leader, the answering node. Otherwise unreachable."}
        applied_index: {type: integer, format: uint64, nullable: true, description: Null when unknown.}
        lag: {type: integer, format: uint64, nullable: true, description: Entries behind the commit index. Null when unknown.}
        last_contact_s:
          type: number
          format: double
          nullable: true
          description: Since the member last answered the leader. Null when unknown, and for the leader.
        disk_free_bytes:
          type: integer
          format: uint64
          nullable: true
          description: What the member may still write to its data folder's disk. Null when unknown.
        version: {type: string}
        format_level: {type: integer, format: uint32}
    Consistency:
      type: string
      enum: [linearizable, local]
      default: linearizable
    Health:
      type: object
      required: [status]
      properties:
        status: {type: string, description: "`ok` or `ready`."}
    Problem:
      type: object
      description: RFC 9457. Programs judge by `code`; people read `detail`.
      required: [type, title, status, detail, code, request_id]
      properties:
        type: {type: string, description: "`urn:hydrastore:problem:` and the code.", example: "urn:hydrastore:problem:no_quorum"}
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
        field: {type: string, description: "The parameter, header or member that is wrong."}
        request_id: {type: string}
        retry_after_s: {type: number, format: double, description: Exact form of `Retry-After`.}
