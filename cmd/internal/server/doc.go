// Package server runs one configured node. It assembles the node, API, operator socket and metrics, starts them in
// dependency order, and stops them in an order that loses no request.
package server
