package config

import (
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/hydrastore/hydrastore/api/backchannel"
)

// oidcIssuersParser accepts a list of OpenID Connect providers.
func oidcIssuersParser() valueParser[[]backchannel.Issuer] {
	return valueParser[[]backchannel.Issuer]{"providers", func(raw any) (all []backchannel.Issuer, _ error) {
		items, ok := raw.([]any)
		if s, isString := raw.(string); isString { // from a variable or a flag
			ok = yaml.Unmarshal([]byte(s), &items) == nil
		}
		if !ok {
			return nil, valueError{"a list is needed here, of sections with issuer and client_id;", raw}
		}
		if len(items) > backchannel.MaxIssuers {
			return nil, fmt.Errorf("there are at most %d, these are %d", backchannel.MaxIssuers, len(items))
		}
		for n, item := range items {
			i, err := parseIssuer(item)
			if err != nil {
				return nil, fmt.Errorf("number %d: %w", n+1, err)
			}
			if slices.Contains(all, i) {
				return nil, fmt.Errorf("number %d is there twice", n+1)
			}
			all = append(all, i)
		}
		return all, nil
	}}
}

func parseIssuer(raw any) (i backchannel.Issuer, _ error) {
	values, ok := asStringMap(raw)
	if !ok {
		return i, valueError{"issuer and client_id are needed here,", raw}
	}
	fields := map[string]settingBinding{
		"issuer": stringParser().bindTo(&i.URL), "client_id": stringParser().bindTo(&i.ClientID),
		"realm": stringParser().bindTo(&i.Realm),
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := setSectionField(fields, name, values[name]); err != nil {
			return i, fmt.Errorf("%s: %w", name, err)
		}
	}
	return i, i.Validate()
}
