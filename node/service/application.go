package service

import (
	"context"
	"io"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

// maxDeleteAttempts bounds the retries for an application that keeps creating sessions while it is being deleted.
const maxDeleteAttempts = 5

// OpenKeyspace authenticates a Redis connection by the application key in c.Key and returns its keyspace. name ""
// accepts the application that the key belongs to. CodeUnauthenticated: the key belongs to no application, or to
// another one.
func (s *Service) OpenKeyspace(ctx context.Context, c contract.Call, name string) (contract.Keyspace, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	point, err := s.core.AwaitReadConsistency(ctx, c)
	if err != nil {
		return nil, contract.AsError("read", err)
	}
	p := &principal{call: c, point: point, hash: c.Key.Hash()}
	p.record, _ = s.fsm.SessionByKey(p.hash)
	application := s.fsm.AppSettingsByKey(p.hash)
	if application == nil || p.record.Audience != session.AudienceRedis || !s.allowsAddress(p.record, c.Address) {
		return nil, errNoApplicationKey()
	}
	if name != "" {
		if folded, err := username.Fold(name); err != nil || folded != application.Name {
			return nil, errNoApplicationKey()
		}
	}
	if err := s.touchCallerSession(ctx, p); err != nil {
		return nil, err
	}
	return s.kv.OpenKeyspace(application, c, addressBytes(c.Address)), nil
}

// touchApplicationKey implements kv.Config.TouchKey.
func (s *Service) touchApplicationKey(
	ctx context.Context, c contract.Call, point core.ReadPoint, r fsm.SessionRecord,
) error {
	return s.touchCallerSession(ctx, &principal{call: c, point: point, record: r, hash: c.Key.Hash()})
}

// CreateApplication creates an application, its account and its first key in one log entry. The key is returned only
// here. It requires role admin.
func (s *Service) CreateApplication(
	ctx context.Context, c contract.Call, a session.Application,
) (created session.ApplicationWithKey, err error) {
	put, err := s.createApplicationCommand()
	if err != nil {
		return created, err
	}
	if created.Key, put.Key, err = s.newApplicationKey(); err != nil {
		return created, err
	}
	created.Application, created.ResponseMeta, err = s.putApplication(ctx, c, a, put)
	return created, err
}

// createApplicationCommand returns a command with a new salt, and without name, settings and key.
func (s *Service) createApplicationCommand() (*fsmpb.PutApplication, error) {
	salt := make([]byte, len(fsm.AppSettings{}.Salt))
	if _, err := io.ReadFull(s.config.Random, salt); err != nil {
		return nil, contract.ErrInternal("create application", err)
	}
	return &fsmpb.PutApplication{Create: true, Salt: salt}, nil
}

// newApplicationKey generates a key and the command that creates its session.
func (s *Service) newApplicationKey() (key session.Key, create *fsmpb.CreateSession, err error) {
	if key, err = session.NewKeyFor("", session.KeyNative, s.config.Random); err != nil {
		return key, nil, contract.ErrInternal("generate key", err)
	}
	id, err := contract.NewID(s.config.Random)
	if err != nil {
		return key, nil, contract.ErrInternal("generate key", err)
	}
	hash := key.Hash()
	return key, &fsmpb.CreateSession{KeyHash: hash[:], Id: id[:]}, nil
}

// UpdateApplication replaces all settings of an application except its name and reclassifies the stored keys, in the
// background if there are many. It requires role admin.
func (s *Service) UpdateApplication(
	ctx context.Context, c contract.Call, a session.Application,
) (session.Application, session.ResponseMeta, error) {
	return s.putApplication(ctx, c, a, &fsmpb.PutApplication{})
}

// IssueApplicationKey issues an additional key for an application. Earlier keys stay valid until they are revoked. It
// requires role admin.
func (s *Service) IssueApplicationKey(
	ctx context.Context, c contract.Call, name string,
) (issued session.ApplicationWithKey, err error) {
	a, _, err := s.GetApplication(ctx, c, name)
	if err != nil {
		return issued, err
	}
	put := &fsmpb.PutApplication{}
	if issued.Key, put.Key, err = s.newApplicationKey(); err != nil {
		return issued, err
	}
	issued.Application, issued.ResponseMeta, err = s.putApplication(ctx, c, a, put)
	return issued, err
}

// putApplication validates the settings, adds them to put and submits it.
func (s *Service) putApplication(
	ctx context.Context, c contract.Call, a session.Application, put *fsmpb.PutApplication,
) (session.Application, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	a, err := contract.NormalizeApplication(a)
	if err != nil {
		return a, session.ResponseMeta{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return a, session.ResponseMeta{}, err
	}
	if _, err := kv.CompileProfile(a); err != nil {
		return a, session.ResponseMeta{}, err
	}
	if a.Policy == contract.PresetApplication {
		if err := s.ensureApplicationPolicy(ctx, p); err != nil {
			return a, session.ResponseMeta{}, err
		}
	}
	put.Name, put.Settings = a.Name, fsm.AppSettingsToProto(a)
	put.Caller = p.toCallerProto(contract.ScopeAdmin)
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutApplication{PutApplication: put}})
	if err != nil {
		return a, session.ResponseMeta{}, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return a, session.ResponseMeta{}, contract.ErrOutcomeUnknown() // committed, but the resulting state is unknown
	}
	s.kv.AwaitReclassification(ctx, a.Name)
	a, err = s.currentApplication(a.Name)
	return a, s.core.ResponseMetaForWrite(index), err
}

// ensureApplicationPolicy creates the default policy for applications if it does not exist.
func (s *Service) ensureApplicationPolicy(ctx context.Context, p *principal) error {
	if _, known := s.fsm.Policy(contract.PresetApplication); known {
		return nil
	}
	policy, _ := contract.Preset(contract.PresetApplication)
	put := fsm.ReplacePolicyCommand(policy)
	put.Mode, put.Caller = fsmpb.PutPolicy_MODE_CREATE, p.toCallerProto(contract.ScopeAdmin)
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: put}})
	if session.CodeOf(err) == session.CodeExists {
		return nil
	}
	return err
}

// ListApplications returns all applications with their usage and warnings. It requires ScopeRead.
func (s *Service) ListApplications(
	ctx context.Context, c contract.Call,
) ([]session.Application, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return nil, session.ResponseMeta{}, err
	}
	all := s.fsm.Applications()
	for i := range all {
		all[i] = s.kv.WithRevocationWarnings(all[i])
	}
	return all, s.core.ResponseMetaForRead(c, p.point), nil
}

// GetApplication returns an application with its usage and warnings. It requires ScopeRead. An unknown name is
// contract.ErrNoSuchApplication.
func (s *Service) GetApplication(
	ctx context.Context, c contract.Call, name string,
) (session.Application, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.Fold(name)
	if err != nil {
		return session.Application{}, session.ResponseMeta{}, err
	}
	p, err := s.authorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.Application{}, session.ResponseMeta{}, err
	}
	a, err := s.currentApplication(folded)
	return a, s.core.ResponseMetaForRead(c, p.point), err
}

func (s *Service) currentApplication(name string) (session.Application, error) {
	a, ok := s.fsm.Application(name)
	if !ok {
		return session.Application{}, contract.ErrNoSuchApplication()
	}
	return s.kv.WithRevocationWarnings(a), nil
}

// DeleteApplication revokes an application's keys, then its sessions, and deletes it. The keys go first so that it
// creates no more sessions. If a later step fails, repeating the call completes the deletion. It requires role admin.
func (s *Service) DeleteApplication(ctx context.Context, c contract.Call, name string) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.Fold(name)
	if err != nil {
		return session.RevokeResult{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.RevokeResult{}, err
	}
	if _, err := s.currentApplication(folded); err != nil {
		return session.RevokeResult{}, err
	}
	for _, permanent := range []bool{true, false} {
		if _, err := s.submitCommand(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{
			RevokeUserSessions: &fsmpb.RevokeUserSessions{
				User: folded, Permanent: permanent, Caller: p.toCallerProto(contract.ScopeAdmin),
			},
		}}); err != nil {
			return session.RevokeResult{}, err
		}
	}
	return s.purgeApplication(ctx, p, folded)
}

// purgeApplication revokes an application's sessions and deletes it. It retries because a write that was in flight when
// the keys were revoked may add a session after the listing.
func (s *Service) purgeApplication(
	ctx context.Context, p *principal, name string,
) (revoked session.RevokeResult, err error) {
	remove := &fsmpb.Command{Kind: &fsmpb.Command_DeleteApplication{DeleteApplication: &fsmpb.DeleteApplication{
		Name: name, Caller: p.toCallerProto(contract.ScopeAdmin),
	}}}
	for range maxDeleteAttempts {
		ids, _, err := s.selectSessionIDs(
			ctx, session.Filter{Application: name}, session.ID{}, func(fsm.SessionRecord) bool { return true },
		)
		if err != nil {
			return session.RevokeResult{}, errPartlyRevoked(err, revoked.Count)
		}
		part, err := s.revokeByIDs(ctx, p, ids, false, session.ResponseMeta{})
		if err != nil {
			return session.RevokeResult{}, errPartlyRevoked(err, revoked.Count)
		}
		revoked.Count += part.Count
		if revoked.ResponseMeta, err = s.submitCommand(ctx, remove); session.CodeOf(err) != session.CodeConflict {
			return revoked, err
		}
	}
	return session.RevokeResult{}, errPartlyRevoked(errApplicationBusy(), revoked.Count)
}
