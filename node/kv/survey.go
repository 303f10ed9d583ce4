package kv

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile/survey"
	"github.com/hydrastore/hydrastore/session"
)

// Limits of one survey. It also ends after half of the request timeout.
const (
	maxSurveyKeys  = 10_000
	maxSurveyBytes = 32 << 20 // of values, and of the charges for decoding them
)

// surveyFlow gives all surveys together one application's share of the expensive slots. No application has this name.
const surveyFlow = "/surveys"

// Survey describes a sample of the application's keys, as this node has them. It holds the state's lock for one page of
// names or one value at a time. Errors: CodeOverloaded, and those of CompileProfile.
func (s *Service) Survey(ctx context.Context, a session.Application) (session.KeySurvey, error) {
	release, err := s.expensiveSlots.commands.Acquire(ctx, surveyFlow)
	if err != nil {
		return session.KeySurvey{}, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, s.config.RequestTimeout/2)
	defer cancel()
	sample, err := survey.New(ctx, profileOptions(a), maxSurveyBytes)
	if err != nil {
		return session.KeySurvey{}, err
	}
	keys := 0
	for db, name := range s.fsm.SampleKeys(a.Name) {
		sample.Add(name, func() (keyspace.Value, bool) {
			k := s.fsm.KeyInfo(a.Name, db, name)
			return k.Value, k.ExpireAt != 0
		})
		keys++
		if keys == maxSurveyKeys || sample.Exhausted() {
			break
		}
	}
	report := sample.Report()
	if a.Usage.UsersRecognised {
		report = report.WithoutAdvice() // although the sample may have no user
	}
	return report, nil
}
