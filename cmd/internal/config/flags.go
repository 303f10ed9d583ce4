package config

import (
	"errors"
	"sync"

	"github.com/spf13/pflag"
)

// Flags defines --config and a flag for every setting that is not a secret.
type Flags struct {
	byName map[string]*pflag.Flag // by key or alias
	file   string
}

// AddFlags defines the flags on set.
func AddFlags(set *pflag.FlagSet) *Flags {
	f := &Flags{byName: map[string]*pflag.Flag{}}
	AddFileFlag(set, &f.file, "YAML file with settings (also HYDRASTORE_CONFIG)")
	for _, spec := range flagSpecs() {
		set.String(spec.name, "", spec.help)
		flag := set.Lookup(spec.name)
		flag.Hidden = spec.isAlias
		if spec.isBoolean {
			flag.NoOptDefVal = "true"
		}
		flag.Annotations = map[string][]string{ChoicesAnnotation: spec.choices}
		f.byName[spec.key] = flag
	}
	return f
}

// flagSpec describes the flag for the key or the alias of a setting.
type flagSpec struct {
	key, name, help    string
	isAlias, isBoolean bool
	choices            []string
}

// flagSpecs are computed once, because every start of the CLI adds these flags to three commands.
var flagSpecs = sync.OnceValue(func() (specs []flagSpec) {
	for _, s := range Settings() {
		if s.Secret {
			continue
		}
		for _, key := range s.keyAndAlias() {
			specs = append(specs, flagSpec{
				key: key, name: flagName(key), help: plainHelp(s),
				isAlias: key == s.Alias, isBoolean: s.value.kind == kindBoolean, choices: s.value.choices(),
			})
		}
	}
	return specs
})

// ChoicesAnnotation is the annotation of a setting's flag that lists its values. It is empty unless they are fixed.
const ChoicesAnnotation = "choices"

// AddFileFlag defines --config on set. It rejects an empty name, which usually comes from an unset shell variable and
// would start a node with default settings.
func AddFileFlag(set *pflag.FlagSet, file *string, help string) {
	set.VarP((*fileNameFlag)(file), "config", "c", help)
}

// fileNameFlag is a pflag.Value.
type fileNameFlag string

func (f *fileNameFlag) String() string { return string(*f) }

func (f *fileNameFlag) Type() string { return "string" }

func (f *fileNameFlag) Set(name string) error {
	if name == "" {
		return errors.New("the name of a file is needed")
	}
	*f = fileNameFlag(name)
	return nil
}

// Sources collects the given flags and the environment. lookup reads one environment variable.
func (f *Flags) Sources(environ []string, lookup func(string) string) Sources {
	in := Sources{File: f.file, Environ: environ, Flags: map[string]string{}}
	if in.File == "" {
		in.File = lookup(EnvPrefix + "CONFIG")
	}
	for name, flag := range f.byName {
		if flag.Changed {
			in.Flags[name] = flag.Value.String()
		}
	}
	return in
}
