package faircom

import (
	"encoding/json"
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// settingPrefix prefixes FairCom's setting names to form reserved attribute names.
const settingPrefix = Name + "."

const (
	settingDescription     = "description"
	settingResponseOptions = "defaultResponseOptions"
	settingCursorTimeout   = "idleCursorTimeoutSeconds"
)

// sessionSettings holds the session parameters of createSession and alterSession.
type sessionSettings struct {
	stored map[string]json.RawMessage // keyed by FairCom's setting name; null = use the default
	// idle is the session's idle timeout, or nil if unspecified. neverIdle is set if the request gave -1, which permanent
	// sessions report.
	idle      *time.Duration
	neverIdle bool
	permanent *bool
}

// fieldParsers returns the parser of each parameter.
func (s *sessionSettings) fieldParsers() map[string]func(*jsonbody.Value) error {
	s.stored = map[string]json.RawMessage{}
	fields := map[string]func(*jsonbody.Value) error{
		settingDescription:             s.validateAndStoreParser(settingDescription, stringValidator(MaxDescriptionBytes)),
		settingResponseOptions:         s.validateAndStoreParser(settingResponseOptions, checkResponseOptions),
		settingCursorTimeout:           s.validateAndStoreParser(settingCursorTimeout, validateNonNegativeSeconds),
		"idleConnectionTimeoutSeconds": s.parseIdleTimeout,
		"permanentSession":             s.parsePermanentSessionFlag,
	}
	for _, name := range []string{"defaultApi", "defaultDebug", "defaultDatabaseName", "defaultOwnerName",
		"defaultBinaryFormat", "defaultVariantFormat"} {
		fields[name] = s.validateAndStoreParser(name, stringValidator(MaxSettingBytes))
	}
	return fields
}

func joinFieldNames(fields map[string]func(*jsonbody.Value) error) string {
	return strings.Join(slices.Sorted(maps.Keys(fields)), ", ")
}

// validateAndStoreParser returns a parser that validates a value with check and stores it. null restores the default.
func (s *sessionSettings) validateAndStoreParser(
	name string, check func(*jsonbody.Value) error,
) func(*jsonbody.Value) error {
	return func(v *jsonbody.Value) (err error) {
		if v.Kind() != jsontext.KindNull {
			err = check(v)
		}
		if err == nil {
			s.stored[name], err = v.Raw()
		}
		return err
	}
}

func stringValidator(maxBytes int) func(*jsonbody.Value) error {
	return func(v *jsonbody.Value) error {
		_, err := parseBoundedString(v, maxBytes)
		return err
	}
}

func validateNonNegativeSeconds(v *jsonbody.Value) error {
	n, err := v.Int()
	if err == nil && n < 0 {
		err = v.Errorf("must not be negative")
	}
	return err
}

// checkResponseOptions validates defaultResponseOptions, whose members are format names and flags.
func checkResponseOptions(v *jsonbody.Value) error {
	return v.ForEachMember(func(name string, v *jsonbody.Value) error {
		switch name {
		case "binaryFormat", "dataFormat", "numberFormat", "variantFormat":
			_, err := parseBoundedString(v, MaxSettingBytes)
			return err
		case "includeBookmarks":
			_, err := v.Boolean()
			return err
		}
		return v.Errorf(
			"unknown member; there are binaryFormat, dataFormat, numberFormat, variantFormat and includeBookmarks",
		)
	})
}

func (s *sessionSettings) parseIdleTimeout(v *jsonbody.Value) error {
	if v.Kind() == jsontext.KindNull {
		return nil
	}
	n, err := v.Int()
	switch {
	case err != nil:
		return err
	case n == permanentIdleSeconds:
		s.neverIdle = true
		return nil
	case n < 0 || time.Duration(n)*time.Second > contract.MaxTimeout:
		return v.Errorf("must be 0 (never), or seconds up to %.0f", contract.MaxTimeout.Seconds())
	}
	idle := time.Duration(n) * time.Second
	s.idle = &idle
	return nil
}

func (s *sessionSettings) parsePermanentSessionFlag(v *jsonbody.Value) error {
	if v.Kind() == jsontext.KindNull {
		return nil
	}
	permanent, err := parseBool(v)
	s.permanent = &permanent
	return err
}

// toAttributePatch returns the settings as a patch of reserved attributes.
func (s *sessionSettings) toAttributePatch() session.AttributePatch {
	patch := make(session.AttributePatch, len(s.stored))
	for name, value := range s.stored {
		patch[settingPrefix+name] = value
	}
	return patch
}
