package resp

import (
	"fmt"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// RedisVersion is the Redis version reported to clients, whose libraries use it to choose commands. Reporting 7.4 would
// imply support for hash field expiry.
const RedisVersion = "7.2.0"

// MaxLoginAttempts is the number of failed logins after which a connection is closed. Keys cannot be guessed; the limit
// only raises the cost of a flood.
const MaxLoginAttempts = 3

// ErrWrongPass is the reply to a failed login.
const ErrWrongPass keyspace.Error = "WRONGPASS invalid username-password pair or user is disabled."

// maxLabelBytes bounds the names that a connection keeps: of its user, its client and its library.
const maxLabelBytes = 512

// Login holds the credentials of AUTH or HELLO.
type Login struct {
	User     string // "" if the client named none
	Password string // a secret
}

// ParseAuth parses the arguments of AUTH [user] password. Its error is a reply. A user name above 512 bytes yields
// empty credentials, which the caller must reject.
func ParseAuth(args []string) (Login, error) {
	switch {
	case len(args) == 1, len(args) == 2 && args[0] == "default": // sent by libraries that were given no user name
		return Login{Password: args[len(args)-1]}, nil
	case len(args) == 2 && len(args[0]) > maxLabelBytes:
		return Login{}, nil // fails and counts like any other wrong credentials
	case len(args) == 2:
		return Login{User: args[0], Password: args[1]}, nil
	}
	return Login{}, keyspace.ErrSyntax
}

// Hello holds the connection state that HELLO sets.
type Hello struct {
	Protocol   int64  // 2 or 3
	ClientName string // "" = none
	Login      *Login // nil without the option AUTH
}

// Parse overwrites the fields that the arguments of HELLO [2|3 [AUTH user password] [SETNAME name]] name. Its error is
// a reply, after which h must be discarded.
func (h *Hello) Parse(args []string) (err error) {
	if len(args) > 0 {
		if h.Protocol, err = keyspace.ParseInt(args[0]); err != nil {
			return keyspace.Error("ERR Protocol version is not an integer or out of range")
		} else if h.Protocol != 2 && h.Protocol != 3 {
			return keyspace.Error("NOPROTO unsupported protocol version")
		}
		args = args[1:]
	}
	for len(args) > 0 && err == nil {
		switch option := LowerName(args[0]); {
		case option == "auth" && len(args) >= 3:
			h.Login = new(Login)
			*h.Login, err = ParseAuth(args[1:3])
			args = args[3:]
		case option == "setname" && len(args) >= 2:
			h.ClientName = args[1]
			err = ValidateLabel("Client names", h.ClientName)
			args = args[2:]
		default:
			err = keyspace.Error("ERR Syntax error in HELLO option '" + args[0][:min(len(args[0]), 20)] + "'")
		}
	}
	return err
}

// Reply returns the reply to HELLO. mode is "standalone" or "sentinel".
func (h *Hello) Reply(connectionID int64, mode string) keyspace.Reply {
	bulk := keyspace.Bulk
	return keyspace.Map(
		bulk("server"), bulk("redis"), bulk("version"), bulk(RedisVersion), bulk("proto"), keyspace.Int(h.Protocol),
		bulk("id"), keyspace.Int(connectionID), bulk("mode"), bulk(mode), bulk("role"), bulk("master"),
		bulk("modules"), keyspace.Array(),
	)
}

// ValidateLabel accepts up to 512 bytes of printable ASCII without spaces, as in a client's name. Its error is a reply
// that begins with fieldName.
func ValidateLabel(fieldName, value string) error {
	if len(value) > maxLabelBytes {
		return keyspace.Error(fmt.Sprintf("%s %s cannot exceed %d bytes", keyspace.CodeTooLarge, fieldName, maxLabelBytes))
	}
	if strings.ContainsFunc(value, func(r rune) bool { return r < '!' || r > '~' }) {
		return keyspace.Error("ERR " + fieldName + " cannot contain spaces, newlines or special characters.")
	}
	return nil
}

// LowerName lowers the ASCII letters of a command's or option's name, and truncates it to MaxCommandName.
func LowerName(name string) string { return Lower(name[:min(len(name), MaxCommandName)]) }

// Lower lowers only the ASCII letters of text, as Redis does.
func Lower(text string) string {
	lower := []byte(text)
	for i, b := range lower {
		if 'A' <= b && b <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return string(lower)
}
