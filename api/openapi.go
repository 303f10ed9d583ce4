package api

import _ "embed"

// document is openapi.yaml, from which the server interface and the client types are generated.
//
//go:embed openapi.yaml
var document []byte
