package faircom

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/session"
)

// settingPrefix prefixes FairCom's setting names to form reserved attribute names.
const settingPrefix = Name + "."

const (
	settingDescription     = "description"
	settingResponseOptions = "defaultResponseOptions"
	settingCursorTimeout   = "idleCursorTimeoutSeconds"
)

// settings holds the session parameters of createSession and alterSession.
type settings struct {
	stored map[string]json.RawMessage // by FairCom's name; null = use the default
	// idle is the session's idle timeout, or nil if unspecified. neverIdle is set if the request gave -1, which permanent
	// sessions report.
	idle      *time.Duration
	neverIdle bool
	permanent *bool
}

// fields returns the parser of each parameter.
func (s *settings) fields() map[string]func(*jsonbody.Value) error {
	s.stored = map[string]json.RawMessage{}
	fields := map[string]func(*jsonbody.Value) error{
		settingDescription:             s.store(settingDescription, checkString(MaxDescriptionBytes)),
		settingResponseOptions:         s.store(settingResponseOptions, checkResponseOptions),
		settingCursorTimeout:           s.store(settingCursorTimeout, checkSeconds),
		"idleConnectionTimeoutSeconds": s.parseIdle,
		"permanentSession":             s.parsePermanent,
	}
	for _, name := range []string{"defaultApi", "defaultDebug", "defaultDatabaseName", "defaultOwnerName",
		"defaultBinaryFormat", "defaultVariantFormat"} {
		fields[name] = s.store(name, checkString(MaxSettingBytes))
	}
	return fields
}

func fieldNames(fields map[string]func(*jsonbody.Value) error) string {
	return strings.Join(slices.Sorted(maps.Keys(fields)), ", ")
}

// store returns a parser that validates a value with check and stores it. null restores the default.
func (s *settings) store(name string, check func(*jsonbody.Value) error) func(*jsonbody.Value) error {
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

func checkString(limit int) func(*jsonbody.Value) error {
	return func(v *jsonbody.Value) error {
		_, err := boundedString(v, limit)
		return err
	}
}

func checkSeconds(v *jsonbody.Value) error {
	n, err := v.Int()
	if err == nil && n < 0 {
		err = v.Errorf("must not be negative")
	}
	return err
}

// checkResponseOptions validates defaultResponseOptions, whose members are format names and flags.
func checkResponseOptions(v *jsonbody.Value) error {
	return v.Object(func(name string, v *jsonbody.Value) error {
		switch name {
		case "binaryFormat", "dataFormat", "numberFormat", "variantFormat":
			_, err := boundedString(v, MaxSettingBytes)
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

func (s *settings) parseIdle(v *jsonbody.Value) error {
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
	case n < 0 || time.Duration(n)*time.Second > session.MaxTimeout:
		return v.Errorf("must be 0 (never), or seconds up to %.0f", session.MaxTimeout.Seconds())
	}
	idle := time.Duration(n) * time.Second
	s.idle = &idle
	return nil
}

func (s *settings) parsePermanent(v *jsonbody.Value) error {
	if v.Kind() == jsontext.KindNull {
		return nil
	}
	permanent, err := parseFlag(v)
	s.permanent = &permanent
	return err
}

// reserved returns the settings as a patch of reserved attributes.
func (s *settings) reserved() session.AttributePatch {
	patch := make(session.AttributePatch, len(s.stored))
	for name, value := range s.stored {
		patch[settingPrefix+name] = value
	}
	return patch
}
