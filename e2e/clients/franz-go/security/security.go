// Package security reads the TLS and SASL settings that the runner passes in the environment (../../../README.md).
package security

import (
	"crypto/tls"
	"crypto/x509"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Options is nil for a broker without TLS. It ends the program if a file cannot be read.
func Options() []kgo.Opt {
	ca := os.Getenv("E2E_CA")
	if ca == "" {
		return nil
	}
	pem, err := os.ReadFile(ca)
	if err != nil {
		log.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(pem)
	if keystore := os.Getenv("E2E_KEYSTORE"); keystore != "" {
		certificate, err := tls.LoadX509KeyPair(keystore, keystore)
		if err != nil {
			log.Fatal(err)
		}
		config.Certificates = []tls.Certificate{certificate}
		return []kgo.Opt{kgo.DialTLSConfig(config)}
	}
	login := scram.Auth{User: os.Getenv("E2E_USER"), Pass: os.Getenv("E2E_PASSWORD")}
	return []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(login.AsSha512Mechanism())}
}
