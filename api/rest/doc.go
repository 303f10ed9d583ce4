// Package rest implements the operations of ../openapi.yaml.
//
// routes.gen.go binds each operation's parameters (bind.go), builds the contract.Call (call.go) and calls the Handler
// method that has the operation's id. A handler decodes the body into a model of package apiv1, calls the service and
// writes the response. It returns errors to the middleware of package api, which writes the problem document.
package rest

//go:generate go run github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.8.2 -config oapi-codegen.yaml ../openapi.yaml
