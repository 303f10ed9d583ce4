// Package session defines the values that a Hydrastore cluster and its clients exchange: sessions and their keys,
// users, policies, applications, events, and the coded Error. Package client sends and receives them.
//
// It depends on no other module.
package session
