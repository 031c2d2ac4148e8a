package kms

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

const awsKeyFix = "create a key with key spec ECC_SECG_P256K1 and key usage SIGN_VERIFY"

// awsKeyID matches the targets that AWS accepts as they are. Any other target is an alias name.
var awsKeyID = regexp.MustCompile(`^(arn:.*|alias/.*|mrk-[0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)

// awsOldCredentials matches the error codes of KMS and STS for credentials that have expired or were deleted.
var awsOldCredentials = regexp.MustCompile(`ExpiredToken|UnrecognizedClient|InvalidClientTokenId`)

// awsKey never replaces an alias with its key ID, because IAM policies that test kms:RequestAlias would deny that.
type awsKey struct {
	client     atomic.Pointer[awskms.Client]
	id, region string // region is empty unless id is an ARN
}

func openAWS(ctx context.Context, id string) (Backend, error) {
	id = strings.TrimPrefix(id, "/") // cosign and others write awskms:///ID
	parsed, err := arn.Parse(id)
	if id == "" || (err != nil && strings.HasPrefix(id, "arn:")) {
		return nil, fmt.Errorf("invalid AWS KMS key %q: use an alias, a key ID or an ARN", id)
	}
	if !awsKeyID.MatchString(id) {
		id = "alias/" + id
	}
	k := &awsKey{id: id, region: parsed.Region}
	if err := k.configure(ctx); err != nil {
		return nil, err
	}
	return k, nil
}

func (k *awsKey) configure(ctx context.Context) error {
	client := awshttp.NewBuildableClient().WithTimeout(httpTimeout).WithTransportOptions(setUpTransport)
	cfg, err := config.LoadDefaultConfig(ctx,
		config.WithRegion(k.region), config.WithLogger(logging.Nop{}), config.WithHTTPClient(client),
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client })) // ECS and EKS
	if err != nil {
		return failure("load the AWS configuration", err, "")
	}
	if cfg.Region == "" {
		return errors.New("no AWS region is configured: set AWS_REGION, or name the key by its ARN")
	}
	k.client.Store(awskms.NewFromConfig(cfg, func(o *awskms.Options) {
		// The default delays would outlast the caller's deadline, which would then hide the cause.
		o.Retryer = retry.AddWithMaxBackoffDelay(o.Retryer, 50*time.Millisecond)
		o.HTTPClient = smithyhttp.ClientDoFunc(func(request *http.Request) (*http.Response, error) {
			response, err := cfg.HTTPClient.Do(request)
			if err == nil {
				response.Body = http.MaxBytesReader(nil, response.Body, maxOutput)
			}
			return response, err
		})
	}))
	return nil
}

func (k *awsKey) PublicKey(ctx context.Context) ([]byte, error) {
	out, err := k.client.Load().GetPublicKey(ctx, &awskms.GetPublicKeyInput{KeyId: &k.id})
	if err != nil {
		return nil, awsFailure("get the public key from AWS KMS", err)
	}
	if out.KeySpec != types.KeySpecEccSecgP256k1 {
		return nil, fmt.Errorf("the AWS KMS key has key spec %.40q: %s", out.KeySpec, awsKeyFix)
	}
	return out.PublicKey, nil
}

func (k *awsKey) Sign(ctx context.Context, digest [32]byte) ([]byte, error) {
	in := &awskms.SignInput{
		KeyId: &k.id, Message: digest[:], MessageType: types.MessageTypeDigest,
		SigningAlgorithm: types.SigningAlgorithmSpecEcdsaSha256,
	}
	out, err := k.client.Load().Sign(ctx, in)
	// The SDK reads the credentials file only once, but an agent may have renewed it.
	if err != nil && awsOldCredentials.MatchString(err.Error()) && k.configure(ctx) == nil {
		out, err = k.client.Load().Sign(ctx, in)
	}
	if err != nil {
		return nil, awsFailure("sign with AWS KMS", err)
	}
	return out.Signature, nil
}

func awsFailure(action string, err error) error {
	const credentialsFix = "attach an IAM role (a container on EC2 needs a metadata hop limit of 2), " +
		"or check AWS_PROFILE or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	if _, ok := errors.AsType[*processcreds.ProviderError](err); ok {
		// The SDK's error may quote the process's output, which contains the secret key.
		return fmt.Errorf("%s: the AWS profile's credential_process failed; run it by hand to see why", action)
	}
	if strings.Contains(err.Error(), "get credentials: ") { // the SDK has no type for this error
		return failure(action, err, credentialsFix)
	}
	rejection, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return failure(action, err, "")
	}
	return failure(action, rejection, map[string]string{
		"AccessDeniedException":         "allow kms:GetPublicKey and kms:Sign on the key",
		"DisabledException":             "enable the key",
		"ExpiredTokenException":         "renew the credentials file in place, or restart with new credentials",
		"InvalidKeyUsageException":      awsKeyFix,
		"InvalidSignatureException":     credentialsFix,
		"NotFoundException":             "check the key's name, account and region",
		"UnrecognizedClientException":   credentialsFix,
		"UnsupportedOperationException": awsKeyFix,
	}[rejection.ErrorCode()])
}
