package kv

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// sessionKeyClassifier is one version of an application's settings with its compiled profile.
type sessionKeyClassifier struct {
	*profile.SessionKeyClassifier
	settings *fsm.AppSettings

	mu      sync.Mutex
	running chan struct{} // closed when this node finishes reclassifying the stored keys; nil = not running
	retryAt time.Duration // monotonic
}

// CompileProfile returns the classifier for an application's keys, or an error if its profile settings are invalid.
func CompileProfile(a session.Application) (*profile.SessionKeyClassifier, error) {
	return profile.New(profileOptions(a))
}

func profileOptions(a session.Application) profile.Options {
	return profile.Options{Framework: a.Framework, Source: a.Profile, UserField: a.UserField, Patterns: a.SessionPatterns}
}

// classifierOf returns the cached key classifier for settings, compiling it if necessary. It also resumes an unfinished
// reclassification of the stored keys, because the node that started it may have failed.
func (s *Service) classifierOf(settings *fsm.AppSettings) (*sessionKeyClassifier, error) {
	c := s.cachedClassifier(settings)
	if c == nil {
		var err error
		if c, err = s.compileClassifier(settings); err != nil {
			return nil, err
		}
	}
	if settings.Reclassifying && s.cachedClassifier(settings) == c {
		s.startKeyReclassification(c)
	}
	return c, nil
}

// cachedClassifier returns nil unless the cache has this version of the settings.
func (s *Service) cachedClassifier(settings *fsm.AppSettings) *sessionKeyClassifier {
	cached, _ := s.classifiers.Load(settings.Name)
	if c, ok := cached.(*sessionKeyClassifier); ok && c.settings == settings {
		return c
	}
	return nil
}

// compileClassifier caches one classifier for the current settings, and none for outdated ones. Each further one would
// run its own reclassification.
func (s *Service) compileClassifier(settings *fsm.AppSettings) (*sessionKeyClassifier, error) {
	s.compileMu.Lock()
	defer s.compileMu.Unlock()
	if c := s.cachedClassifier(settings); c != nil {
		return c, nil
	}
	compiled, err := CompileProfile(settings.Application)
	if err != nil {
		return nil, err
	}
	c := &sessionKeyClassifier{SessionKeyClassifier: compiled, settings: settings}
	if s.fsm.AppSettings(settings.Name) == settings {
		s.classifiers.Store(settings.Name, c)
	}
	return c, nil
}

// parseSessionOwner parses a session's value and returns the user that it names, plus the framework's traits, for the
// state machine. Errors: those of valueDecoder.decode.
func (c *sessionKeyClassifier) parseSessionOwner(
	d *valueDecoder, content profile.RedisKeyContent,
) (*fsmpb.OwnerHint, error) {
	var hint *fsmpb.OwnerHint // built in the decoder's slot, because an id can have megabytes
	err := d.decode(content, func(bounded profile.RedisKeyContent) { hint = c.ownerHint(c.ExtractOwner(bounded)) })
	if err != nil {
		return nil, err
	}
	return hint, nil
}

func (c *sessionKeyClassifier) ownerHint(owner profile.SessionOwner) *fsmpb.OwnerHint {
	hint := &fsmpb.OwnerHint{}
	switch owner.Kind {
	case profile.Unchanged:
		return &fsmpb.OwnerHint{Partial: true, FreshIds: c.Profile().FreshIDs}
	case profile.User:
		hint.Owner = username.AppUser(&c.settings.Application, owner.ID)
	}
	hint.Unreadable = hint.Owner == "" && owner.Kind != profile.Anonymous
	if p := c.Profile(); p != nil {
		hint.FreshIds = p.FreshIDs
		hint.LoginChangesId = p.LoginChangesID
		hint.SavesOncePerRead = p.SavesOncePerRead
	}
	return hint
}

// frameworkDetectedError aborts the encoding of a transaction because a value revealed the application's web framework.
// Encoding is retried once that framework is stored in the application's settings.
type frameworkDetectedError struct {
	settings  *fsm.AppSettings
	framework string
}

func (e frameworkDetectedError) Error() string { return "detected the framework " + e.framework }

// Unwrap returns fsm.ErrOldGeneration, so that the caller encodes the transaction again with the new settings.
func (frameworkDetectedError) Unwrap() error { return fsm.ErrOldGeneration }

// submitFrameworkClassification stores a detected framework in the application's settings. If framework is "", it
// instead records that the reclassification of the stored keys has finished.
func (s *Service) submitFrameworkClassification(
	ctx context.Context, settings *fsm.AppSettings, framework string,
) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_Classify{Classify: &fsmpb.Classify{
		Application: settings.Name, Generation: settings.Generation, DetectedFramework: framework,
	}}})
	return err
}

// WithRevocationWarnings returns a with warnings that explain why revoking one of its users may not log that user out.
func (s *Service) WithRevocationWarnings(a session.Application) session.Application {
	settings := s.fsm.AppSettings(a.Name)
	if settings == nil {
		return a
	}
	warn := func(format string, args ...any) { a.Warnings = append(a.Warnings, fmt.Sprintf(format, args...)) }
	c, err := s.classifierOf(settings)
	if err != nil {
		warn("This node cannot use the profile: %v.", err)
		return a
	}
	if settings.Reclassifying {
		warn("Keys are still being reclassified. Repeat revocations when this warning is gone.")
	}
	if u := a.Usage; !u.UsersRecognised && (c.Profile() == nil || a.Sessions > 0) {
		warn("No user is recognised (sessions: %d, plain keys: %d). While a user is logged in, "+
			"`hydrastore app show %s` proposes the settings. Until then, no session is evicted at the memory quota.",
			a.Sessions, u.PlainKeys, a.Name)
	}
	if unreadable := a.Usage.UnreadableSessions; unreadable > 0 {
		warn("Unreadable sessions: %d. Revocation by user misses those that were never readable.", unreadable)
	}
	if p := c.Profile(); p != nil {
		a.Warnings = append(a.Warnings, p.Warnings()...)
	}
	return a
}
