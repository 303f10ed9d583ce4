// Package api serves Hydrastore over HTTP with Echo. It owns the listeners and the middleware, and mounts the REST API
// (package rest), forward auth (package forwardauth) and the other HTTP protocols (package protocol).
//
// It knows nothing of Raft and makes no decisions about sessions. DESIGN.md describes the path of a request.
package api
