package console

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// applicationsView lists the programs that keep their users' sessions here.
type applicationsView struct {
	Rows      []applicationRow
	Incidents []incidentRow
}

type incidentRow struct {
	Application, Kind, Detail string
	Count                     uint64
	Last                      moment
}

type applicationRow struct {
	session.Application
	Created moment
}

func (c *console) showApplications(ctx context.Context, v *visit) (any, error) {
	all, _, err := c.service.ListApplications(ctx, v.Call)
	shown := applicationsView{}
	for _, a := range all {
		shown.Rows = append(shown.Rows, applicationRow{a, moment{a.CreatedAt, v.admin.At}})
		for _, in := range a.Usage.Incidents {
			shown.Incidents = append(shown.Incidents, incidentRow{
				Application: a.Name, Kind: string(in.Kind), Detail: in.Detail, Count: uint64(in.Count),
				Last: moment{in.LastAt, v.admin.At},
			})
		}
	}
	return shown, err
}
