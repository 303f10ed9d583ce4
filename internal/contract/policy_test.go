package contract_test

import (
	"crypto/rand"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestPolicy_Validate(t *testing.T) {
	t.Parallel()
	change := func(f func(*session.Policy)) session.Policy {
		p := contract.DefaultPolicy()
		f(&p)
		return p
	}
	for name, c := range map[string]struct {
		policy session.Policy
		field  string // "" = valid
	}{
		"the default":               {contract.DefaultPolicy(), ""},
		"only an idle timeout":      {change(func(p *session.Policy) { p.AbsoluteLifetime = 0 }), ""},
		"only an absolute lifetime": {change(func(p *session.Policy) { p.IdleTimeout, p.TouchWindow = 0, 0 }), ""},
		"the shortest idle timeout": {change(func(p *session.Policy) { p.IdleTimeout = time.Second }), ""},
		"below the shortest": {change(func(p *session.Policy) { p.IdleTimeout = time.Second - time.Millisecond }),
			"idle_timeout_s"},
		"negative idle":            {change(func(p *session.Policy) { p.IdleTimeout = -1 }), "idle_timeout_s"},
		"the longest idle timeout": {change(func(p *session.Policy) { p.IdleTimeout = contract.MaxTimeout }), ""},
		"beyond the longest": {change(func(p *session.Policy) { p.IdleTimeout = contract.MaxTimeout + 1 }),
			"idle_timeout_s"},
		"no end at all": {change(func(p *session.Policy) { p.IdleTimeout, p.AbsoluteLifetime = 0, 0 }),
			"idle_timeout_s"},
		"negative lifetime": {change(func(p *session.Policy) { p.AbsoluteLifetime = -1 }), "absolute_lifetime_s"},
		"a window longer than idle": {change(func(p *session.Policy) { p.TouchWindow = p.IdleTimeout + 1 }),
			"touch_window_s"},
		"a negative window": {change(func(p *session.Policy) { p.TouchWindow = -2 }), "touch_window_s"},
		"an unknown writer": {change(func(p *session.Policy) { p.AttributesWrite = "all" }), "attributes_write"},
		"no name":           {change(func(p *session.Policy) { p.Name = "" }), "policy"},
		"upper case":        {change(func(p *session.Policy) { p.Name = "Default" }), "policy"},
		"a path":            {change(func(p *session.Policy) { p.Name = "../x" }), "policy"},
		"the longest name":  {change(func(p *session.Policy) { p.Name = strings.Repeat("x", 64) }), ""},
		"a name too long":   {change(func(p *session.Policy) { p.Name = strings.Repeat("x", 65) }), "policy"},
	} {
		err := contract.ValidatePolicy(c.policy)
		switch e, ok := err.(*session.Error); {
		case c.field == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case c.field != "" && (!ok || e.Field != c.field):
			t.Errorf("%s: %v, want an error about %s", name, err, c.field)
		}
	}
}

func TestPolicy_DefaultTouchWindow(t *testing.T) {
	t.Parallel()
	for idle, want := range map[time.Duration]time.Duration{
		2 * time.Second: 62 * time.Millisecond, 30 * time.Minute: 56250 * time.Millisecond, 12 * time.Hour: time.Minute, 0: 0,
	} {
		p := session.Policy{IdleTimeout: idle, AbsoluteLifetime: time.Hour, TouchWindow: session.TouchWindowAuto}
		if got := p.EffectiveTouchWindow(); got != want {
			t.Errorf("idle %v: window %v, want %v", idle, got, want)
		}
	}
	if got := contract.NewPolicy(contract.PresetApplication).EffectiveTouchWindow(); got != time.Minute {
		t.Errorf("without a timeout: window %v, want a minute, so that renewals of a TTL stay touches", got)
	}
}

func TestPolicy_ValidatesRotateGrace(t *testing.T) {
	t.Parallel()
	for grace, want := range map[time.Duration]bool{
		0: true, time.Millisecond: true, contract.MaxRotateGrace: true, contract.MaxRotateGrace + time.Millisecond: false,
		-time.Millisecond: false,
	} {
		p := contract.DefaultPolicy()
		p.RotateGrace = grace
		if err := contract.ValidatePolicy(p); (err == nil) != want {
			t.Errorf("a grace of %v: %v", grace, err)
		}
	}
}

// Applying one policy to another as a change must copy all its rules, including fields added later.
func TestPolicyChange_CoversEveryField(t *testing.T) {
	t.Parallel()
	for _, p := range contract.Presets() {
		for _, base := range contract.Presets() {
			got := contract.ApplyPolicyChange(contract.PolicyAsChange(p), base)
			if !contract.SamePolicyRules(got, p) || got.Name != base.Name {
				t.Errorf("%s over %s gives %+v", p.Name, base.Name, got)
			}
			if same := contract.ApplyPolicyChange(session.PolicyChange{}, base); same != base {
				t.Errorf("no change of %s gives %+v", base.Name, same)
			}
		}
	}
	change := reflect.ValueOf(contract.PolicyAsChange(contract.DefaultPolicy()))
	for i := range change.NumField() {
		if field := change.Type().Field(i); field.Name != "IfMatch" && change.Field(i).IsZero() {
			t.Errorf("AsChange leaves out %s", field.Name)
		}
	}
}

func TestKeyFormat_Validate(t *testing.T) {
	t.Parallel()
	for _, preset := range contract.Presets() {
		want := map[string]session.KeyFormat{
			"netx": session.KeyAlnum25, "flowtraq": session.KeyHex32, "faircom": session.KeyHex64, "tokenizer": session.KeyHex64,
			"livejournal-short": session.KeyWS, "livejournal-long": session.KeyWS, "high-value": session.KeyNative,
			"low-risk": session.KeyNative, "application": session.KeyNative,
		}[preset.Name]
		if preset.KeyFormat != want {
			t.Errorf("%s: %q, want %q", preset.Name, preset.KeyFormat, want)
		}
	}
	for _, format := range session.KeyFormats() {
		if err := contract.ValidatePolicyName(keyIn(t, format).Reveal()); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("a policy with a key of format %s for its name: %v", format, err)
		}
	}
	for format, want := range map[session.KeyFormat]bool{"native": true, "ws": true, "": false, "NATIVE": false,
		"hex": false} {
		p := contract.DefaultPolicy()
		p.KeyFormat = format
		if err := contract.ValidatePolicy(p); (err == nil) != want {
			t.Errorf("%q: %v", format, err)
		}
	}
}

// keyIn generates a key for ann in a format, including the session number.
func keyIn(t testing.TB, format session.KeyFormat) session.Key {
	t.Helper()
	k, err := session.NewKeyFor("ann", format, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k.WithSessionNumber(7)
}
