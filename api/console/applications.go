package console

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// applicationsView is the template data for the list of applications.
type applicationsView struct {
	Rows      []applicationRow
	Incidents []applicationIncidentRow
}

type applicationIncidentRow struct {
	Application, Kind, Detail string
	Count                     uint64
	Last                      displayTime
}

type applicationRow struct {
	session.Application
	Created displayTime
}

func (c *console) showApplications(ctx context.Context, req *adminRequest) (any, error) {
	all, _, err := c.service.ListApplications(ctx, req.Call)
	view := applicationsView{}
	for _, a := range all {
		view.Rows = append(view.Rows, applicationRow{a, displayTime{a.CreatedAt, req.admin.At}})
		for _, in := range a.Usage.Incidents {
			view.Incidents = append(view.Incidents, applicationIncidentRow{
				Application: a.Name, Kind: string(in.Kind), Detail: in.Detail, Count: uint64(in.Count),
				Last: displayTime{in.LastAt, req.admin.At},
			})
		}
	}
	return view, err
}
