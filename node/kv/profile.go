package kv

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// reclassifyBackoff is the delay before a failed pass that re-applies an application's profile to its stored keys is
// retried, for example after the memory quota was full.
const reclassifyBackoff = 10 * time.Second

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
	return profile.New(profile.Options{
		Framework: a.Framework, Source: a.Profile, UserField: a.UserField, Patterns: a.SessionPatterns,
	})
}

// classifierOf returns the cached key classifier for settings, compiling it if necessary. It also resumes an unfinished
// reclassification of the stored keys, because the node that started it may have failed.
func (s *Service) classifierOf(settings *fsm.AppSettings) (*sessionKeyClassifier, error) {
	cached, _ := s.classifiers.Load(settings.Name)
	c, _ := cached.(*sessionKeyClassifier)
	if c == nil || c.settings != settings {
		compiled, err := CompileProfile(settings.Application)
		if err != nil {
			return nil, err
		}
		c = &sessionKeyClassifier{SessionKeyClassifier: compiled, settings: settings}
		s.classifiers.Store(settings.Name, c)
	}
	if settings.Reclassifying {
		s.startKeyReclassification(c)
	}
	return c, nil
}

// parseSessionOwner parses a session's value and returns the user that it names, plus the framework's traits, for the
// state machine.
func (c *sessionKeyClassifier) parseSessionOwner(content profile.RedisKeyContent) *fsmpb.OwnerHint {
	owner, hint := c.ExtractOwner(content), &fsmpb.OwnerHint{}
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

// startKeyReclassification runs reclassify in the background, unless it is already running. It returns a channel that
// is closed when the run ends, or nil if the last run ended less than reclassifyBackoff ago.
func (s *Service) startKeyReclassification(c *sessionKeyClassifier) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil || s.config.Monotonic() < c.retryAt {
		return c.running
	}
	c.running = make(chan struct{})
	go func() {
		if err := s.reclassifyStoredKeys(c); err != nil && !errors.Is(err, fsm.ErrOldGeneration) {
			s.config.Logger.Warn("reclassifying keys failed and will be retried", "application", c.settings.Name, "error", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.running)
		c.running, c.retryAt = nil, s.config.Monotonic()+reclassifyBackoff
	}()
	return c.running
}

// AwaitReclassification waits briefly for the application's stored keys to be reclassified, so that for a small
// application a settings change is complete when its request returns.
func (s *Service) AwaitReclassification(ctx context.Context, application string) {
	ctx, cancel := context.WithTimeout(ctx, s.config.RequestTimeout/2)
	defer cancel()
	for ctx.Err() == nil {
		settings := s.fsm.AppSettings(application)
		if settings == nil || !settings.Reclassifying {
			return
		}
		c, err := s.classifierOf(settings)
		if err != nil {
			return
		}
		if done := s.startKeyReclassification(c); done != nil {
			select {
			case <-done:
			case <-ctx.Done():
			}
		} else if s.fsm.AppSettings(application) == settings {
			return
		}
	}
}

// reclassifyStoredKeys updates which stored keys are sessions, and who owns them, according to the application's
// framework profile. If there is no profile, it tries to detect one from the keys. Several nodes may run it at once.
func (s *Service) reclassifyStoredKeys(c *sessionKeyClassifier) (err error) {
	var batch []*fsmpb.Transaction
	var detected string
	var incomplete error
	flush := func() {
		err, batch = s.submitReclassificationBatch(c.settings.Name, batch, &incomplete), nil
	}
	s.fsm.WalkKeys(c.settings.Name, func(k fsm.KeyInfo) bool {
		if p := c.detectProfile(k); p != nil {
			detected = p.Name
		} else if op := c.operationToReclassifyKey(k); op != nil {
			tx := &fsmpb.Transaction{Operations: []*fsmpb.Operation{op}, Generation: c.settings.Generation}
			tx.Seed, err = s.newRandomSeed()
			if batch = append(batch, tx); len(batch) == maxBatchTransactions && err == nil {
				flush()
			}
		}
		return err == nil && detected == ""
	})
	if err == nil && detected == "" {
		flush()
		err = errors.Join(err, incomplete)
	}
	if err != nil {
		return err
	}
	return s.submitFrameworkClassification(context.Background(), c.settings, detected)
}

func (c *sessionKeyClassifier) detectProfile(k fsm.KeyInfo) *profile.Profile {
	name, _, isSession := fsm.ParseKey(k.Key)
	switch {
	case c.Profile() != nil:
		return nil
	case isSession:
		return c.DetectProfileByPrefix(name, profile.ContentFromValue(k.Value))
	}
	return c.DetectProfile(name, profile.ContentFromValue(k.Value))
}

// operationToReclassifyKey returns the operation that updates a key's session status and owner for the current profile,
// or nil if nothing changes. A session never becomes a plain key, because only a hash of its name is stored.
func (c *sessionKeyClassifier) operationToReclassifyKey(k fsm.KeyInfo) *fsmpb.Operation {
	key := k.Key
	name, _, wasSession := fsm.ParseKey(key)
	if wasSession && c.Profile() == nil && c.settings.UserField != session.NoUserField {
		return nil // keep the session's owner until the application has a profile again
	}
	if !wasSession {
		prefix, isSession := c.MatchSessionKey(name)
		if !isSession || k.Value.Size() > 2*contract.MaxApplicationValueBytes {
			return nil
		}
		key = fsm.EncodeSessionKey(fsm.HashKeyName(&c.settings.Salt, name), prefix)
	}
	hint := c.parseSessionOwner(profile.ContentFromValue(k.Value))
	if wasSession && hint.Unreadable == k.Unreadable && (hint.Unreadable || hint.Owner == k.Owner) {
		return nil
	}
	return k.ConvertToSessionOperation(key, hint)
}

// submitReclassificationBatch submits a batch of reclassification operations. It sets *incomplete if a key could not be
// updated and needs another pass.
func (s *Service) submitReclassificationBatch(application string, batch []*fsmpb.Transaction, incomplete *error) error {
	ctx, cancel := s.core.WithTimeout(context.Background())
	defer cancel()
	for ticket := uint64(0); len(batch) > 0; {
		result, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{
			Caller: &fsmpb.Caller{System: true}, Application: application, Transactions: batch, Ticket: ticket,
		}}})
		if err != nil {
			return err
		}
		for _, out := range result.GetTransact().GetOutcomes() {
			switch rejection := keyspace.Error(out.Error); {
			case rejection == fsm.ErrOldGeneration:
				return rejection
			case rejection == fsm.ErrOutOfMemory:
				*incomplete = rejection
			case rejection == "" && out.Replies[0].Int == 0:
				*incomplete = errors.New("a key was modified meanwhile")
			}
			batch = batch[1:]
		}
		ticket = result.GetTransact().GetTicket()
	}
	return nil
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
		warn("No user is recognised (sessions: %d, plain keys: %d). If users are logged in, set the application's "+
			"framework, user field or session pattern. Until then, no session is evicted at the memory quota.",
			a.Sessions, u.PlainKeys)
	}
	if unreadable := a.Usage.UnreadableSessions; unreadable > 0 {
		warn("Unreadable sessions: %d. Revocation by user misses those that were never readable.", unreadable)
	}
	if p := c.Profile(); p != nil {
		a.Warnings = append(a.Warnings, p.Caveats...)
	}
	return a
}
