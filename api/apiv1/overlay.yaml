# Go types of the models. The document itself is independent of Go.
overlay: 1.0.0
x-speakeasy-jsonpath: rfc9535
info: {title: Go types, version: "1"}
actions:
  # Enumerations and attributes are the types of package session, so the mappings need no conversions.
  - {target: $.components.schemas.Role, update: {x-go-type: session.Role}}
  - {target: $.components.schemas.Method, update: {x-go-type: session.Method}}
  - {target: $.components.schemas.Eviction, update: {x-go-type: session.Eviction}}
  - {target: $.components.schemas.AttributesLocation, update: {x-go-type: session.AttributesLocation}}
  - {target: $.components.schemas.AttributesWrite, update: {x-go-type: session.AttributesWriter}}
  - {target: $.components.schemas.BindAddress, update: {x-go-type: session.AddressBinding}}
  - {target: $.components.schemas.KeyFormat, update: {x-go-type: session.KeyFormat}}
  - {target: $.components.schemas.DeviceBinding, update: {x-go-type: session.DeviceBinding}}
  - {target: $.components.schemas.OnLimit, update: {x-go-type: session.OnLimit}}
  - {target: $.components.schemas.MigrationPhase, update: {x-go-type: session.MigrationPhase}}
  - {target: $.components.schemas.RestoredSessions, update: {x-go-type: session.RestoredSessions}}
  - {target: $.components.schemas.RestoreMigration, update: {x-go-type: session.MigrationMode}}
  - {target: $.components.schemas.Attributes, update: {x-go-type: session.Attributes}}
  - {target: $.components.schemas.SealedAttributes, update: {x-go-type: session.Attributes}}
  - {target: $.components.schemas.AttributePatch, update: {x-go-type: session.AttributePatch}}
  - {target: $.components.schemas.MigrationStep.properties.step, update: {x-go-type: session.MigrationStepKind}}
  - {target: $.components.schemas.Incident.properties.kind, update: {x-go-type: session.IncidentKind}}
  - {target: $.components.schemas.HistoryEvent.properties.event, update: {x-go-type: session.EventKind}}
  - {target: $.components.schemas.Session.properties.id, update: {x-go-type: session.ID}}
  - {target: $.components.schemas.StoredKey.properties.session_id, update: {x-go-type: session.ID}}
  - target: $.components.schemas['Session','LoginRequest','HistoryEvent'].properties['parent_id','revoke_session_id','session_id']
    update: {x-go-type: session.ID}
  - target: $.components.schemas.*.properties['client_ip','actor_ip']
    update: {x-go-type: netip.Addr}

  # Optional values are not pointers, except where absent or null differs from the zero value.
  - target: $.components.schemas['UserChange','ApplicationChange','NewApplication','PolicySettings','LimitsChange'].properties.*
    update: {x-go-type-skip-optional-pointer: false}
  - target: $.components.schemas['LoginRequest','Credentials','Delegation'].properties['password','idle_timeout_s','identity']
    update: {x-go-type-skip-optional-pointer: false}
  - target: $.components.schemas.*.properties[?(@.nullable == true && @.format != 'date-time')]
    update: {x-go-type-skip-optional-pointer: false}
  - target: $.components.parameters['IfMatch','IdempotencyKey','ReplacedKey','SubjectKey','SubjectClientIP','SubjectUserAgent']
    update: {x-go-type-skip-optional-pointer: false}
  - target: $.paths['/v1/session'].get.parameters[?(@.name == 'touch')]
    update: {x-go-type-skip-optional-pointer: false}

  # These handlers of package rest need no session.Call, or build it themselves.
  - target: $.paths['/','/v1/forward-auth','/livez','/readyz','/metrics','/openapi.yaml'].get
    update: {x-no-call: true}
  - {target: "$.paths['/v1/sessions'].post", update: {x-no-call: true}}
  - {target: "$.paths['/v1/session'].delete", update: {x-no-call: true}}
