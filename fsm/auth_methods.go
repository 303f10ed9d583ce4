package fsm

// The authentication methods of a session, as bits.
const (
	methodPassword = 1 << iota
	methodService
	methodDirectory
	methodDelegation // a delegated session; excludes all other methods
	methodOIDC       // a login through an identity provider; excludes all other methods

	// confinedToPolicy is no method, but is stored with them: see SessionRecord.Confined.
	confinedToPolicy = 1 << 7
)

// authMethods returns the session's methods without confinedToPolicy.
func (r *sessionRec) authMethods() uint8 { return r.methods &^ confinedToPolicy }

func passwordAuthMethod(external bool) uint8 {
	if external {
		return methodDirectory
	}
	return methodPassword
}
