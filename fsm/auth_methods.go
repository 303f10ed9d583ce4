package fsm

// The authentication methods of a session, as bits.
const (
	methodPassword = 1 << iota
	methodService
	methodDirectory
	methodDelegation // a delegated session; excludes all other methods
	methodOIDC       // a login through an identity provider; excludes all other methods
	methodSiteKey    // a site key; excludes all other methods

	// These are no methods, but are stored with them.
	withSecondFactor = 1 << 6 // see SessionRecord.SecondFactor
	confinedToPolicy = 1 << 7 // see SessionRecord.Confined
)

// authMethods returns the session's methods without the other bits.
func (r *sessionRec) authMethods() uint8 { return r.methods &^ (withSecondFactor | confinedToPolicy) }

func (r *sessionRec) hasSecondFactor() bool { return r.methods&withSecondFactor != 0 }

func passwordAuthMethod(external bool) uint8 {
	if external {
		return methodDirectory
	}
	return methodPassword
}
