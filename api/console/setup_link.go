package console

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// pageLink is the page that shows a new setup link.
const pageLink = "link"

// The choices of the form for a setup link.
const (
	stepPassword     = "password"
	stepSecondFactor = "second factor"
)

func setupLinkForm(_ context.Context, req *adminRequest) (formView, error) {
	name, err := username.Fold(req.form.Get("name"))
	return formView{
		Title: "Create a setup link for " + name, Button: "Create link", Cancel: detailURL("user", name),
		Effects: []string{"Verify the user's identity first. An earlier link stops working."},
		Fields: []formField{hiddenField("name", name), {Name: "steps", Label: "For", Type: "checkbox", Options: []formOption{
			{Value: stepPassword, Hint: "the user chooses a new one; not for a user of a directory"},
			{Value: stepSecondFactor, Hint: "the user enrolls the first one"},
		}}},
	}, err
}

func (c *console) issueSetupLink(ctx context.Context, req *adminRequest) (submitResult, error) {
	steps := session.SetupSteps{
		Password:     slices.Contains(req.form["steps"], stepPassword),
		SecondFactor: slices.Contains(req.form["steps"], stepSecondFactor),
	}
	if steps == (session.SetupSteps{}) {
		return submitResult{}, session.Invalid("", "choose a password, a second factor, or both")
	}
	link, err := c.service.IssueSetupLink(ctx, req.Call, req.form.Get("name"), steps)
	return submitResult{page: pageLink, data: link}, err
}
