// Runs cert-manager's controllers for ACME certificates. Its own main programs are not part of its Go module.
package main

import (
	"context"
	"flag"
	"log"
	"strings"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	_ "github.com/cert-manager/cert-manager/pkg/controller/acmechallenges"
	_ "github.com/cert-manager/cert-manager/pkg/controller/acmeorders"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/acme"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/approver"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/issuing"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/keymanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/readiness"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/requestmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/trigger"
	_ "github.com/cert-manager/cert-manager/pkg/controller/issuers"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/acme"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// The values are cert-manager's defaults.
func options() (options controller.ContextOptions) {
	resolvers := flag.String("dns01-recursive-nameservers", "", "resolvers for DNS-01 checks")
	flag.IntVar(&options.MaxConcurrentChallenges, "max-concurrent-challenges", 60, "limit of parallel challenges")
	flag.Parse()
	options.DNS01Nameservers = strings.Split(*resolvers, ",")
	options.DNS01CheckAuthoritative = true
	options.DNS01CheckRetryPeriod = 10 * time.Second
	options.CertificateRequestMinimumBackoffDuration = time.Hour
	options.CertificateRequestMaximumBackoffDuration = 32 * time.Hour
	return options
}

func main() {
	ctx := context.Background()
	factory := must(controller.NewContextFactory(ctx, options()))
	failures := make(chan error)
	for _, construct := range controller.Known() {
		instance := must(construct(factory))
		go func() { failures <- instance.Run(2, ctx) }()
	}
	shared := must(factory.Build())
	shared.SharedInformerFactory.Start(ctx.Done())
	shared.KubeSharedInformerFactory.Start(ctx.Done())
	shared.HTTP01ResourceMetadataInformersFactory.Start(ctx.Done())
	log.Fatal(<-failures)
}
