package apps

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

// ApplicationService manages applications, and opens their keyspaces. Its methods are safe for concurrent use.
type ApplicationService struct {
	core       *core.Core
	fsm        *fsm.Machine
	log        core.Log
	kv         *kv.Service
	authorizer *access.Authorizer
	sessions   Sessions
	random     io.Reader
}

// CreateApplication creates an application, its account and its first key in one log entry. The key is returned only
// here. It requires role admin.
func (s *ApplicationService) CreateApplication(
	ctx context.Context, c contract.Call, a session.Application,
) (created session.ApplicationWithKey, err error) {
	put, err := s.createCommand()
	if err != nil {
		return created, err
	}
	if created.Key, put.Key, err = s.newKey(); err != nil {
		return created, err
	}
	created.Application, created.ResponseMeta, err = s.put(ctx, c, a, put)
	return created, err
}

// UpdateApplication changes the given settings, and reclassifies the stored keys, in the background if there are many.
// It undoes no concurrent change of the others. It requires role admin.
func (s *ApplicationService) UpdateApplication(
	ctx context.Context, c contract.Call, name string, ch session.ApplicationChange,
) (session.Application, session.ResponseMeta, error) {
	return s.update(ctx, c, name, ch, nil)
}

// update applies ch to the current settings, and adds key unless it is nil. It starts again if the settings change
// meanwhile, until the request timeout.
func (s *ApplicationService) update(
	ctx context.Context, c contract.Call, name string, ch session.ApplicationChange, key *fsmpb.CreateSession,
) (session.Application, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	for {
		current, _, err := s.GetApplication(ctx, c, name)
		if err != nil {
			return session.Application{}, session.ResponseMeta{}, err
		}
		put := &fsmpb.PutApplication{Key: key, ExpectedSettings: fsm.AppSettingsToProto(current)}
		updated, meta, err := s.put(ctx, c, ch.Apply(current), put)
		if !errors.Is(err, fsm.OutdatedApplication) || ctx.Err() != nil {
			return updated, meta, err
		}
	}
}

// IssueApplicationKey issues an additional key for an application. Earlier keys stay valid until they are revoked. It
// requires role admin.
func (s *ApplicationService) IssueApplicationKey(
	ctx context.Context, c contract.Call, name string,
) (issued session.ApplicationWithKey, err error) {
	var key *fsmpb.CreateSession
	if issued.Key, key, err = s.newKey(); err != nil {
		return issued, err
	}
	issued.Application, issued.ResponseMeta, err = s.update(ctx, c, name, session.ApplicationChange{}, key)
	return issued, err
}

// ListApplications returns all applications with their usage and warnings. It requires ScopeRead.
func (s *ApplicationService) ListApplications(
	ctx context.Context, c contract.Call,
) ([]session.Application, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return nil, session.ResponseMeta{}, err
	}
	all := s.fsm.Applications()
	for i := range all {
		all[i] = s.withAdvice(all[i])
	}
	return all, s.core.ResponseMetaForRead(c, p.ReadPoint()), nil
}

// GetApplication returns an application with its usage and warnings. It requires ScopeRead. An unknown name is
// contract.ErrNoSuchApplication.
func (s *ApplicationService) GetApplication(
	ctx context.Context, c contract.Call, name string,
) (session.Application, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.Fold(name)
	if err != nil {
		return session.Application{}, session.ResponseMeta{}, err
	}
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.Application{}, session.ResponseMeta{}, err
	}
	a, err := s.current(folded)
	return a, s.core.ResponseMetaForRead(c, p.ReadPoint()), err
}

// SurveyApplication describes a sample of an application's keys, and proposes a profile if no user is recognised. It
// requires ScopeRead. Errors: contract.ErrNoSuchApplication, CodeOverloaded.
func (s *ApplicationService) SurveyApplication(
	ctx context.Context, c contract.Call, name string,
) (session.KeySurvey, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	a, meta, err := s.GetApplication(ctx, c, name)
	if err != nil {
		return session.KeySurvey{}, session.ResponseMeta{}, err
	}
	survey, err := s.kv.Survey(ctx, a)
	return survey, meta, err
}

// createCommand returns a command with a new salt, and without name, settings and key.
func (s *ApplicationService) createCommand() (*fsmpb.PutApplication, error) {
	salt := make([]byte, len(fsm.AppSettings{}.Salt))
	if _, err := io.ReadFull(s.random, salt); err != nil {
		return nil, contract.ErrInternal("create application", err)
	}
	return &fsmpb.PutApplication{Create: true, Salt: salt}, nil
}

// newKey generates a key and the command that creates its session.
func (s *ApplicationService) newKey() (key session.Key, create *fsmpb.CreateSession, err error) {
	if key, err = session.NewKeyFor("", session.KeyNative, s.random); err != nil {
		return key, nil, contract.ErrInternal("generate key", err)
	}
	id, err := contract.NewID(s.random)
	if err != nil {
		return key, nil, contract.ErrInternal("generate key", err)
	}
	hash := key.Hash()
	return key, &fsmpb.CreateSession{KeyHash: hash[:], Id: id[:]}, nil
}

// put validates the settings, adds them to put and submits it.
func (s *ApplicationService) put(
	ctx context.Context, c contract.Call, a session.Application, put *fsmpb.PutApplication,
) (session.Application, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	a, err := contract.NormalizeApplication(a)
	if err != nil {
		return a, session.ResponseMeta{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return a, session.ResponseMeta{}, err
	}
	if _, err := kv.CompileProfile(a); err != nil {
		return a, session.ResponseMeta{}, err
	}
	if a.Policy == contract.PresetApplication {
		if err := s.ensurePolicy(ctx, p); err != nil {
			return a, session.ResponseMeta{}, err
		}
	}
	put.Name, put.Settings = a.Name, fsm.AppSettingsToProto(a)
	put.Caller = p.Caller(contract.ScopeAdmin)
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutApplication{PutApplication: put}})
	if errors.Is(err, fsm.OutdatedApplication) {
		_ = s.log.WaitApplied(ctx, index) // so that even a local read sees the change; update checks ctx
	}
	if err != nil {
		return a, session.ResponseMeta{}, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return a, session.ResponseMeta{}, contract.ErrOutcomeUnknown() // committed, but the resulting state is unknown
	}
	s.kv.AwaitReclassification(ctx, a.Name)
	a, err = s.current(a.Name)
	return a, s.core.ResponseMetaForState(index), err
}

// ensurePolicy creates the default policy for applications if it does not exist.
func (s *ApplicationService) ensurePolicy(ctx context.Context, p *access.Principal) error {
	if _, known := s.fsm.Policy(contract.PresetApplication); known {
		return nil
	}
	put := fsm.ReplacePolicyCommand(contract.NewPolicy(contract.PresetApplication))
	put.Mode, put.Caller = fsmpb.PutPolicy_MODE_CREATE, p.Caller(contract.ScopeAdmin)
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: put}})
	if session.CodeOf(err) == session.CodeExists {
		return nil
	}
	return err
}

func (s *ApplicationService) current(name string) (session.Application, error) {
	a, ok := s.fsm.Application(name)
	if !ok {
		return session.Application{}, contract.ErrNoSuchApplication()
	}
	return s.withAdvice(a), nil
}

// withAdvice returns a with its warnings and notes.
func (s *ApplicationService) withAdvice(a session.Application) session.Application {
	a = s.kv.WithRevocationWarnings(a)
	if policy, _ := s.fsm.Policy(a.Policy); a.Usage.SessionsWithoutTTL > 0 && !policy.HasTimeout() {
		a.Notes = append(a.Notes, contract.UnlimitedSessionsNote(a.Policy))
	}
	if account, _ := s.fsm.User(a.Name); account.Disabled {
		a.Notes = append(a.Notes, fmt.Sprintf("The application is disabled and cannot connect. "+
			"Run `hydrastore user enable %s`, and then `hydrastore app key %[1]s` for a new key.", a.Name))
	}
	return a
}

// EnsureApplication creates a normalized application without a key, or replaces its settings if they differ. It acts as
// the operator, for declared accounts.
func (s *ApplicationService) EnsureApplication(ctx context.Context, wanted session.Application) error {
	operator := contract.Call{Operator: true}
	current, _, err := s.GetApplication(ctx, operator, wanted.Name)
	if session.CodeOf(err) == session.CodeNotFound {
		put, err := s.createCommand()
		if err != nil {
			return err
		}
		_, _, err = s.put(ctx, operator, wanted, put)
		return err
	}
	if err != nil {
		return err
	}
	if wanted.Framework == "" && wanted.Profile == "" {
		wanted.Framework = current.Framework // keep the detected one
	}
	if !proto.Equal(fsm.AppSettingsToProto(wanted), fsm.AppSettingsToProto(current)) {
		_, _, err = s.UpdateApplication(ctx, operator, wanted.Name, wanted.AsChange())
	}
	return err
}
