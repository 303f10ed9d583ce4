//go:build integration

package applications_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

func javaClients() []client {
	return []client{{
		name: "Spring Boot 4.2.1, Spring Session 4.2.0, Spring Security, Lettuce 7.8.0", dir: "java/spring",
		command: java, breaks: neitherListNorClear(),
	}}
}

// java starts a directory's Shop with the shared packages that scripts/ci-deps installed.
func java(t *testing.T, appDir string) (*exec.Cmd, error) {
	t.Helper()
	for _, program := range []string{"java", "javac"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("%w: scripts/ci-deps installs it", err)
		}
	}
	packages, err := installed("java/spring", "pom.xml")
	if err != nil {
		return nil, err
	}
	libraries := filepath.Join(packages, "lib", "*")
	classes, err := javaClasses(appDir, libraries)
	if err != nil {
		t.Fatal(err)
	}
	path := classes + ":" + filepath.Join("testdata", appDir, "src", "main", "resources") + ":" + libraries
	// Use little memory and skip JIT optimization: startup dominates the test.
	return exec.Command("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "shop.Shop"), nil
}

var (
	compiling sync.Mutex
	compiled  = map[string]string{} // by directory
)

// javaClasses compiles a directory's Shop on first use and returns the class directory.
func javaClasses(appDir, libraries string) (classes string, err error) {
	compiling.Lock()
	defer compiling.Unlock()
	if classes := compiled[appDir]; classes != "" {
		return classes, nil
	}
	classes = filepath.Join(binDir, appDir)
	source := filepath.Join("testdata", appDir, "src", "main", "java", "shop", "Shop.java")
	compile := exec.Command("javac", "-J-XX:+UseSerialGC", "-J-XX:TieredStopAtLevel=1", "-parameters", "-proc:none",
		"-d", classes, "-cp", libraries, source)
	if output, err := compile.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile %s: %w\n%s", appDir, err, output)
	}
	compiled[appDir] = classes
	return classes, nil
}
