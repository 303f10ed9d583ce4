package session

// Limits on requests. docs/configuration.md lists these and those of the server.
const (
	MaxUserNameBytes       = 128 // after trimming and folding
	MaxPasswordBytes       = 1024
	MinPasswordRunes       = 8 // the minimum in NIST SP 800-63B-4 3.1.1.2 and OWASP ASVS 5.0 6.2.1
	MaxPolicyNameBytes     = 64
	MaxLabelBytes          = 64 // of a session's label
	MaxAttributes          = 64
	MaxAttributeNameBytes  = 128
	MaxIdempotencyKeyBytes = 255
	MaxSessionNumbers      = 10_000 // revoked by one request
	DefaultPageSize        = 100
	MaxPageSize            = 1000
)
