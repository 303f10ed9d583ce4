package cli

import (
	"bufio"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/importer"
)

// redisCAFlags choose the certificates that verify the servers of rediss URLs. A CA in the URL takes precedence.
type redisCAFlags struct {
	program        *Program
	file, fromFile string
}

func (f *redisCAFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.file, "ca-file", "",
		"`file` with the PEM certificates to trust for rediss (default: HYDRASTORE_CA_FILE, or from the saved login)")
	c.Flags().StringVar(&f.fromFile, "from-ca-file", "",
		"`file` with the PEM certificates of the source alone (default: --ca-file and the system's)")
}

// clusterCAFile returns the CA file of the Hydrastore cluster, as other commands find it; "" = none.
func (f *redisCAFlags) clusterCAFile() (string, error) {
	if file := cmp.Or(f.file, f.program.getenv("HYDRASTORE_CA_FILE")); file != "" {
		return file, nil
	}
	saved, _, err := f.program.loadLogin()
	return saved.CAFile, err
}

// readSources reads the URLs of a Redis. Its certificate may be public, or from the CA of the cluster.
func (f *redisCAFlags) readSources(path string) ([]importer.URL, error) {
	system, err := x509.SystemCertPool()
	if err != nil {
		system = x509.NewCertPool()
	}
	return f.readURLs(path, f.fromFile, system)
}

// readTargets reads the URLs of an application in Hydrastore.
func (f *redisCAFlags) readTargets(path string) ([]importer.URL, error) {
	return f.readURLs(path, "", x509.NewCertPool())
}

// readURLs returns URLs that trust their own CA, or else caFile, or else the cluster's CA together with others.
func (f *redisCAFlags) readURLs(path, caFile string, others *x509.CertPool) ([]importer.URL, error) {
	urls, err := readRedisURLs(path)
	if err != nil {
		return nil, err
	}
	for _, u := range urls {
		file, roots := cmp.Or(u.CAFile, caFile), x509.NewCertPool()
		switch {
		case !u.HasTLS && file != "":
			return nil, usageErrorf("%s has a URL without TLS, for which a CA has no effect: start it with rediss://", path)
		case !u.HasTLS:
			continue
		case file == "":
			roots = others
			if file, err = f.clusterCAFile(); err != nil {
				return nil, err
			}
		}
		if file == "" {
			continue
		}
		if err := addCertificates(roots, file); err != nil {
			return nil, err
		}
		u.Trust(roots)
	}
	return urls, nil
}

// readRedisURLs reads a file with one URL per line. Errors omit the URLs, which contain passwords.
func readRedisURLs(path string) ([]importer.URL, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, usageErrorf("%s cannot be read: %v", path, errors.Unwrap(err))
	}
	defer file.Close()
	var all []importer.URL
	lines := bufio.NewScanner(file)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		u, err := importer.ParseURL(line)
		if err != nil {
			return nil, usageErrorf("line %d of %s %v", n, path, err)
		}
		all = append(all, u)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if len(all) == 0 {
		return nil, usageErrorf("no URL in %s", path)
	}
	return all, nil
}
