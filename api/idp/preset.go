package idp

import (
	"bytes"
	"embed"
	"fmt"
	"path"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

//go:embed presets/*.yaml
var presetFiles embed.FS

// preset describes a product. Each is a file in presets/.
type preset struct {
	Title string `yaml:"title"`
	// Discovery has a regular expression for some fields of the discovery document. If all match, Probe suggests the
	// preset.
	Discovery map[string]string `yaml:"discovery"`
	Defaults  Dialect           `yaml:"defaults"`
	Notes     []string          `yaml:"notes"` // what an operator must know, and Probe cannot find out
}

// PresetNames returns the names of the presets, sorted.
func PresetNames() (names []string) {
	files, _ := presetFiles.ReadDir("presets") // embedded
	for _, file := range files {
		names = append(names, strings.TrimSuffix(file.Name(), ".yaml"))
	}
	return names
}

func loadPreset(name string) (preset, error) {
	p := preset{Defaults: DefaultLoginConfig().Dialect}
	text, err := presetFiles.ReadFile(path.Join("presets", name+".yaml"))
	if err != nil {
		return p, fmt.Errorf("%q is none of %s", name, strings.Join(PresetNames(), ", "))
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	return p, decoder.Decode(&p)
}

// PresetLoginConfig returns the defaults for one of PresetNames.
func PresetLoginConfig(name string) (LoginConfig, error) {
	p, err := loadPreset(name)
	return LoginConfig{Preset: name, Title: p.Title, Dialect: p.Defaults}, err
}

// matches reports whether a discovery document is that of the preset's product.
func (p preset) matches(document claimSet) bool {
	for field, pattern := range p.Discovery {
		if matched, _ := regexp.MatchString(pattern, document.text(field)); !matched {
			return false
		}
	}
	return len(p.Discovery) > 0
}
