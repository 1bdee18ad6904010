// An app's request URL that verifies and decodes each event with slack-go. tests/sdk/slack_go.py drives it.
//
// It prints its URL, reads the signing secret from its input, and then prints one line of JSON for each event.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/slack-go/slack"
	"github.com/slack-go/slack/slackevents"
)

// A report holds an event as it was sent, and the reason if slack-go refused it.
type report struct {
	Event json.RawMessage `json:"event"`
	Error string          `json:"error"`
}

func decode(header http.Header, body []byte, secret string) (event slackevents.EventsAPIEvent, err error) {
	verifier, err := slack.NewSecretsVerifier(header, secret)
	if err != nil {
		return event, err
	}
	if _, err = verifier.Write(body); err != nil {
		return event, err
	}
	if err = verifier.Ensure(); err != nil {
		return event, err
	}
	return slackevents.ParseEvent(body, slackevents.OptionNoVerifyToken())
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	output := log.New(os.Stdout, "", 0)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	output.Printf("http://%s/", listener.Addr())
	var secret string
	must(fmt.Scanln(&secret))
	log.Fatal(http.Serve(listener, http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		body := must(io.ReadAll(request.Body))
		event, refusal := decode(request.Header, body, secret)
		if verification, ok := event.Data.(*slackevents.EventsAPIURLVerificationEvent); ok {
			must(io.WriteString(response, verification.Challenge))
			return
		}
		var line report
		if err := json.Unmarshal(body, &line); err != nil {
			log.Fatal(err)
		}
		if refusal != nil {
			line.Error = refusal.Error()
		}
		output.Printf("%s", must(json.Marshal(line)))
	})))
}
