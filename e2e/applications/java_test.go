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
		name: "Spring Boot 4.2.0, Spring Session 4.2.0, Spring Security, Lettuce 7.8.0", folder: "java/spring",
		command: java, breaks: neitherListNorClear(),
	}}
}

// java starts the Shop of a folder with the packages that scripts/ci-deps has installed for all of them.
func java(t *testing.T, folder string) (*exec.Cmd, error) {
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
	classes, err := javaClasses(folder, libraries)
	if err != nil {
		t.Fatal(err)
	}
	path := classes + ":" + filepath.Join("testdata", folder, "src", "main", "resources") + ":" + libraries
	// Little memory, and no time spent on a fast program: the start takes most of the test.
	return exec.Command("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "shop.Shop"), nil
}

var (
	compiling sync.Mutex
	compiled  = map[string]string{} // by folder
)

// javaClasses compiles the Shop of a folder when the first test asks, and returns the folder of its classes.
func javaClasses(folder, libraries string) (classes string, err error) {
	compiling.Lock()
	defer compiling.Unlock()
	if classes := compiled[folder]; classes != "" {
		return classes, nil
	}
	classes = filepath.Join(programs, folder)
	source := filepath.Join("testdata", folder, "src", "main", "java", "shop", "Shop.java")
	compile := exec.Command("javac", "-J-XX:+UseSerialGC", "-J-XX:TieredStopAtLevel=1", "-parameters", "-proc:none",
		"-d", classes, "-cp", libraries, source)
	if output, err := compile.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile %s: %w\n%s", folder, err, output)
	}
	compiled[folder] = classes
	return classes, nil
}
