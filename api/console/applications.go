package console

import (
	"context"
	"time"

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
		view.Incidents = append(view.Incidents, newIncidentRows(a, req.admin.At)...)
	}
	return view, err
}

func newIncidentRows(a session.Application, now time.Time) (rows []applicationIncidentRow) {
	for _, in := range a.Usage.Incidents {
		rows = append(rows, applicationIncidentRow{
			Application: a.Name, Kind: string(in.Kind), Detail: in.Detail, Count: uint64(in.Count),
			Last: displayTime{in.LastAt, now},
		})
	}
	return rows
}
