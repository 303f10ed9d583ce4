package config

import (
	"errors"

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
	for _, s := range Settings() {
		if s.Secret {
			continue
		}
		for _, name := range s.keyAndAlias() {
			set.String(flagName(name), "", plainHelp(s))
			flag := set.Lookup(flagName(name))
			flag.Hidden = name == s.Alias
			if s.value.kind == kindBoolean {
				flag.NoOptDefVal = "true"
			}
			flag.Annotations = map[string][]string{ChoicesAnnotation: s.value.choices()}
			f.byName[name] = flag
		}
	}
	return f
}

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
