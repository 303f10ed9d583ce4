// Package config reads a node's settings from a YAML file, HYDRASTORE_* variables and flags, in rising precedence.
//
// Each setting is declared once, as a Setting: its key, default, range, description and target field. The variable,
// the flag and the row in docs/configuration.md are derived from that declaration. Rules that involve several settings
// are in validate.go. An unknown, mistyped or ineffective setting is rejected with its file and line, never ignored.
package config
