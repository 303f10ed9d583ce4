// Package faircom implements the session actions of FairCom's JSON Admin API, for clients written against it:
// createSession, alterSession, deleteSession, describeSessions, listSessions and pingSession.
//
// It sees only sessions of the policy "faircom". Per-session settings (description, defaultApi …) are reserved
// attributes, which Hydrastore stores and returns but does not interpret. docs/protocols/faircom.md lists the
// differences from FairCom.
package faircom
