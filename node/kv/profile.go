package kv

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// reclassifyBackoff is the pause after a reclassification that could not finish, as at a full quota.
const reclassifyBackoff = 10 * time.Second

// appClassifier is one version of an application's settings with its compiled profile.
type appClassifier struct {
	*profile.Classifier
	settings *fsm.AppSettings

	mu      sync.Mutex
	running chan struct{} // closed when this node's reclassification ends; nil = none runs
	retryAt time.Duration // monotonic
}

// CompileProfile returns the classifier for an application's keys, or an error if its profile settings are invalid.
func CompileProfile(a session.Application) (*profile.Classifier, error) {
	return profile.New(profile.Options{
		Framework: a.Framework, Source: a.Profile, UserField: a.UserField, Patterns: a.SessionPatterns,
	})
}

// classifierOf also resumes a reclassification, whose first node may have failed.
func (s *Service) classifierOf(settings *fsm.AppSettings) (*appClassifier, error) {
	cached, _ := s.classifiers.Load(settings.Name)
	c, _ := cached.(*appClassifier)
	if c == nil || c.settings != settings {
		compiled, err := CompileProfile(settings.Application)
		if err != nil {
			return nil, err
		}
		c = &appClassifier{Classifier: compiled, settings: settings}
		s.classifiers.Store(settings.Name, c)
	}
	if settings.Reclassifying {
		s.startReclassification(c)
	}
	return c, nil
}

// ownerHint parses the content of a session key.
func (c *appClassifier) ownerHint(content profile.KeyContent) *fsmpb.OwnerHint {
	owner, hint := c.ExtractOwner(content), &fsmpb.OwnerHint{}
	switch owner.Kind {
	case profile.Unchanged:
		return &fsmpb.OwnerHint{Partial: true, FreshIds: c.Profile().FreshIDs}
	case profile.User:
		hint.Owner = c.settings.AppUser(owner.ID)
	}
	hint.Unreadable = hint.Owner == "" && owner.Kind != profile.Anonymous
	if p := c.Profile(); p != nil {
		hint.FreshIds, hint.LoginChangesId, hint.SavesOncePerRead = p.FreshIDs, p.LoginChangesID, p.SavesOncePerRead
	}
	return hint
}

// frameworkDetectedError interrupts the encoding of a transaction, which continues once the profile is pinned.
type frameworkDetectedError struct {
	settings  *fsm.AppSettings
	framework string
}

func (e frameworkDetectedError) Error() string { return "detected the framework " + e.framework }

// Unwrap marks the transaction as one to prepare again.
func (frameworkDetectedError) Unwrap() error { return fsm.ErrOldGeneration }

// submitClassification pins a detected framework or, with "", ends a reclassification.
func (s *Service) submitClassification(ctx context.Context, settings *fsm.AppSettings, framework string) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_Classify{Classify: &fsmpb.Classify{
		Application: settings.Name, Generation: settings.Generation, DetectedFramework: framework,
	}}})
	return err
}

// startReclassification returns a channel that is closed at its end, or nil during the backoff.
func (s *Service) startReclassification(c *appClassifier) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil || s.config.Monotonic() < c.retryAt {
		return c.running
	}
	c.running = make(chan struct{})
	go func() {
		if err := s.reclassify(c); err != nil && !errors.Is(err, fsm.ErrOldGeneration) {
			s.config.Logger.Warn("reclassifying keys failed and will be retried", "application", c.settings.Name, "error", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.running)
		c.running, c.retryAt = nil, s.config.Monotonic()+reclassifyBackoff
	}()
	return c.running
}

// AwaitReclassification waits briefly, so that a change of a small application is complete when its command returns.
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
		if done := s.startReclassification(c); done != nil {
			select {
			case <-done:
			case <-ctx.Done():
			}
		} else if s.fsm.AppSettings(application) == settings {
			return
		}
	}
}

// reclassify brings the stored keys in line with the profile. Without one, it detects it from them. Several nodes may
// do this at once.
func (s *Service) reclassify(c *appClassifier) (err error) {
	var batch []*fsmpb.Transaction
	var detected string
	var incomplete error
	flush := func() {
		err, batch = s.submitReclassified(c.settings.Name, batch, &incomplete), nil
	}
	s.fsm.WalkKeys(c.settings.Name, func(k fsm.KeyInfo) bool {
		if p := c.detectProfile(k); p != nil {
			detected = p.Name
		} else if op := c.reclassifyOperation(k); op != nil {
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
	return s.submitClassification(context.Background(), c.settings, detected)
}

func (c *appClassifier) detectProfile(k fsm.KeyInfo) *profile.Profile {
	name, _, isSession := fsm.ParseKey(k.Key)
	switch {
	case c.Profile() != nil:
		return nil
	case isSession:
		return c.DetectProfileByPrefix(name, profile.ContentFromValue(k.Value))
	}
	return c.DetectProfile(name, profile.ContentFromValue(k.Value))
}

// reclassifyOperation returns nil for a key that needs no change. A session stays one, because its name is unknown.
func (c *appClassifier) reclassifyOperation(k fsm.KeyInfo) *fsmpb.Operation {
	key := k.Key
	name, _, wasSession := fsm.ParseKey(key)
	if wasSession && c.Profile() == nil && c.settings.UserField != session.NoUserField {
		return nil // the owner stays until there is a profile again
	}
	if !wasSession {
		prefix, isSession := c.MatchSessionKey(name)
		if !isSession || k.Value.Size() > 2*session.MaxApplicationValueBytes {
			return nil
		}
		key = fsm.EncodeSessionKey(fsm.HashKeyName(&c.settings.Salt, name), prefix)
	}
	hint := c.ownerHint(profile.ContentFromValue(k.Value))
	if wasSession && hint.Unreadable == k.Unreadable && (hint.Unreadable || hint.Owner == k.Owner) {
		return nil
	}
	return k.Reclassify(key, hint)
}

// submitReclassified sets incomplete if a key needs another pass.
func (s *Service) submitReclassified(application string, batch []*fsmpb.Transaction, incomplete *error) error {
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

// WithWarnings lists the reasons why revoking a user of an application may not log that user out.
func (s *Service) WithWarnings(a session.Application) session.Application {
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
	if u := a.Usage; u.UserSessions == 0 && (c.Profile() == nil || a.Sessions > 0) {
		warn("No user is recognised (sessions: %d, plain keys: %d). If users are logged in, set the application's "+
			"framework, user field or session pattern.", a.Sessions, u.PlainKeys)
	}
	if unreadable := a.Usage.UnreadableSessions; unreadable > 0 {
		warn("Unreadable sessions: %d. Revocation by user misses those that were never readable.", unreadable)
	}
	if p := c.Profile(); p != nil {
		a.Warnings = append(a.Warnings, p.Caveats...)
	}
	return a
}
