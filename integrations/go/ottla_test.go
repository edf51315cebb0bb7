package ottlatest

import (
	"bufio"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// startOttla returns the address of a broker that ends with the test.
func startOttla(t *testing.T) string {
	broker := exec.CommandContext(t.Context(), "ottla", "serve", "--memory", "--listen=0", "--http=off", "--log=warn")
	broker.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "KAFKA_") || strings.HasPrefix(variable, "OTTLA_")
	})
	broker.Stderr = os.Stderr
	output, _ := broker.StdoutPipe()
	if err := broker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { broker.Wait() })
	line, err := bufio.NewReader(output).ReadString(',')
	if err != nil {
		t.Fatal("the broker did not start: ", err)
	}
	return line[len("Ottla serves on ") : len(line)-1]
}

func TestTheBrokerServes(t *testing.T) {
	output, err := exec.Command("ottla", "topic", "create", "orders", "-b", startOttla(t)).CombinedOutput()
	if err != nil || !strings.Contains(string(output), "orders") {
		t.Fatal(err, string(output))
	}
}
