// A stand-in for Cloudflare's edge. It accepts tunnels over QUIC on port 7844, and sends each GET request that
// arrives on port 8080 through the newest one.
//
// usage: edge CERTIFICATE KEY TUNNEL_SECRET
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"

	"github.com/cloudflare/cloudflared/tunnelrpc"
	"github.com/cloudflare/cloudflared/tunnelrpc/pogs"
	rpc "github.com/cloudflare/cloudflared/tunnelrpc/quic"
	"github.com/google/uuid"
	"github.com/quic-go/quic-go"
)

var (
	lock    sync.Mutex
	tunnels []tunnel
)

type tunnel struct{ *quic.Conn }

func (t tunnel) RegisterConnection(_ context.Context, auth pogs.TunnelAuth, _ uuid.UUID, _ byte, _ *pogs.ConnectionOptions) (*pogs.ConnectionDetails, error) {
	if string(auth.TunnelSecret) != os.Args[3] {
		return nil, errors.New("Unauthorized: wrong tunnel secret")
	}
	log.Print("registered ", t.RemoteAddr())
	lock.Lock()
	defer lock.Unlock()
	tunnels = append(tunnels, t)
	return &pogs.ConnectionDetails{UUID: uuid.New(), Location: "lab"}, nil
}

func (t tunnel) UnregisterConnection(context.Context) {
	lock.Lock()
	defer lock.Unlock()
	tunnels = slices.DeleteFunc(tunnels, func(other tunnel) bool { return other == t })
}

func (tunnel) UpdateLocalConfiguration(context.Context, []byte) error { return nil }

func (t tunnel) serve() {
	defer t.UnregisterConnection(t.Context())
	if control, err := t.AcceptStream(t.Context()); err == nil {
		log.Print(tunnelrpc.NewRegistrationServer(t).Serve(t.Context(), control))
	}
}

func openStream() (*quic.Stream, error) {
	lock.Lock()
	defer lock.Unlock()
	if len(tunnels) == 0 {
		return nil, errors.New("no tunnel is connected")
	}
	return tunnels[len(tunnels)-1].OpenStream()
}

func forward(writer http.ResponseWriter, request *http.Request) error {
	opened, err := openStream()
	if err != nil {
		return err
	}
	defer opened.Close()
	stream := rpc.RequestClientStream{ReadWriteCloser: opened}
	fields := []pogs.Metadata{{Key: "HttpMethod", Val: "GET"}, {Key: "HttpHost", Val: request.Host}}
	// Like Cloudflare, it passes on the client's headers.
	for name := range request.Header {
		fields = append(fields, pogs.Metadata{Key: "HttpHeader:" + name, Val: request.Header.Get(name)})
	}
	if err := stream.WriteConnectRequestData("https://"+request.Host+request.RequestURI, pogs.ConnectionTypeHTTP, fields...); err != nil {
		return err
	}
	response, err := stream.ReadConnectResponseData()
	if err != nil {
		return err
	}
	for _, field := range response.Metadata {
		if status, err := strconv.Atoi(field.Val); field.Key == "HttpStatus" && err == nil {
			writer.WriteHeader(status)
		}
	}
	if response.Error != "" {
		return errors.New(response.Error)
	}
	_, err = io.Copy(writer, stream)
	return err
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	certificate := must(tls.LoadX509KeyPair(os.Args[1], os.Args[2]))
	settings := &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"argotunnel"}}
	listener := must(quic.ListenAddr(":7844", settings, &quic.Config{EnableDatagrams: true}))
	go func() {
		for {
			go tunnel{must(listener.Accept(context.Background()))}.serve()
		}
	}()
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(writer http.ResponseWriter, request *http.Request) {
		if err := forward(writer, request); err != nil {
			http.Error(writer, err.Error(), http.StatusBadGateway)
		}
	})))
}
