package protocol

import "strings"

// maxReturnBytes limits the redirect target after a login; a longer one is dropped.
const maxReturnBytes = 2048

// SafeReturnPath returns address if it is a safe redirect target after a login, and "" otherwise.
func SafeReturnPath(address string) string {
	if !IsLocalPath(address) || len(address) > maxReturnBytes {
		return ""
	}
	return address
}

// IsLocalPath reports whether a redirect to address keeps browsers on the same host.
func IsLocalPath(address string) bool {
	if !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") {
		return false
	}
	for i := range len(address) {
		if c := address[i]; c <= ' ' || c == '\\' || c == 0x7f { // browsers drop control characters, and turn \ into /
			return false
		}
	}
	return true
}
