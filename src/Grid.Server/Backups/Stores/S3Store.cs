using System.Net;
using System.Security.Cryptography;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace Grid.Server.Backups.Stores;

/// <summary>Stores backups in Amazon S3, or in a compatible server that supports conditional writes.</summary>
internal sealed class S3Store(IAmazonS3 client, string bucket, string root) : ObjectStore
{
    private static readonly TimeSpan AbortTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Creates a store from the standard AWS variables.</summary>
    /// <exception cref="CommandException">The variables are incomplete or invalid.</exception>
    public static IBackupStore Open(string bucket, string root, Func<string, string?> variable)
    {
        AmazonS3Config config = Configure(variable);
        AmazonS3Client client = (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"), variable("AWS_SESSION_TOKEN")) switch
        {
            ({ } id, { } secret, { } token) => new(new SessionAWSCredentials(id, secret, token), config),
            ({ } id, { } secret, null) => new(new BasicAWSCredentials(id, secret), config),
            (null, null, _) => new(config),
            _ => throw new CommandException(ExitCode.Usage, "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither."),
        };
        return new S3Store(client, bucket, root);
    }

    public override async Task<IReadOnlyList<string>> ListAsync(string prefix, CancellationToken cancellation)
    {
        List<string> names = [];
        ListObjectsV2Request request = new() { BucketName = bucket, Prefix = root + prefix, Delimiter = "/" };
        while (true)
        {
            ListObjectsV2Response page = await SendAsync(token => client.ListObjectsV2Async(request, token), cancellation);
            names.AddRange((page.S3Objects ?? []).Select(file => file.Key[root.Length..]));
            if (page.IsTruncated is not true)
                return names;
            request.ContinuationToken = page.NextContinuationToken;
        }
    }

    public override Task<int> ReadAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation) =>
        SendAsync(async token =>
        {
            GetObjectRequest request = new() { BucketName = bucket, Key = root + name, ByteRange = new(offset, offset + buffer.Length - 1) };
            try
            {
                using GetObjectResponse response = await client.GetObjectAsync(request, token);
                return await response.ResponseStream.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, token);
            }
            catch (AmazonS3Exception failure) when (failure.StatusCode == HttpStatusCode.RequestedRangeNotSatisfiable)
            {
                return 0;
            }
            catch (AmazonS3Exception failure) when (failure.ErrorCode == "NoSuchKey")
            {
                throw new FileNotFoundException($"{name} does not exist.", failure);
            }
        }, cancellation);

    public override async Task WriteAsync(string name, IAsyncEnumerable<ArraySegment<byte>> parts, CancellationToken cancellation)
    {
        await using IAsyncEnumerator<ArraySegment<byte>> part = parts.GetAsyncEnumerator(cancellation);
        await part.MoveNextAsync();
        if (part.Current.Count < IBackupStore.PartBytes)
        {
            await SendAsync(token => client.PutObjectAsync(PutRequest(name, part.Current), token), cancellation);
            return;
        }

        string key = root + name;
        string upload = (await SendAsync(token => client.InitiateMultipartUploadAsync(bucket, key, token), cancellation)).UploadId;
        try
        {
            await UploadPartsAsync(key, upload, part, cancellation);
        }
        catch
        {
            // S3 charges for the parts of an unfinished upload. If this fails too, the bucket's lifecycle rule removes them.
            using CancellationTokenSource deadline = new(AbortTimeout);
            Task aborting = client.AbortMultipartUploadAsync(bucket, key, upload, deadline.Token);
            await aborting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    public override Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation) =>
        SendAsync(async token =>
        {
            PutObjectRequest request = PutRequest(name, content);
            request.IfNoneMatch = "*";
            try
            {
                await client.PutObjectAsync(request, token);
                return true;
            }
            catch (AmazonS3Exception failure) when (failure.StatusCode == HttpStatusCode.PreconditionFailed)
            {
                return false;
            }
        }, cancellation);

    public override void Dispose()
    {
        client.Dispose();
        base.Dispose();
    }

    protected override Task DeleteAsync(string name, CancellationToken cancellation) =>
        SendAsync(token => client.DeleteObjectAsync(bucket, root + name, token), cancellation);

    protected override StoreError ErrorOf(Exception failure) =>
        failure is AmazonServiceException response ? new StoreError(response.StatusCode, response.ErrorCode) : default;

    /// <summary>A bucket with Object Lock requires a checksum of each upload, and this is the one that all servers accept.</summary>
    private static string DigestOf(ArraySegment<byte> content) =>
        Convert.ToBase64String(CryptographicOperations.HashData(HashAlgorithmName.MD5, content));

    private static AmazonS3Config Configure(Func<string, string?> variable)
    {
        string region = variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION")
            ?? throw new CommandException(ExitCode.Usage, "set AWS_REGION to the bucket's region, for example us-east-1.");
        string? endpoint = variable("AWS_ENDPOINT_URL_S3") ?? variable("AWS_ENDPOINT_URL");
        if (endpoint is not null && !(Uri.TryCreate(endpoint, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https"))
            throw new CommandException(ExitCode.Usage, "AWS_ENDPOINT_URL must start with https:// or http://.");
        AmazonS3Config config = endpoint is null
            ? new() { RegionEndpoint = RegionEndpoint.GetBySystemName(region) }
            : new() { ServiceURL = endpoint, AuthenticationRegion = region, ForcePathStyle = true };
        config.MaxErrorRetry = MaxRetries;

        // Some compatible servers reject the SDK's optional checksums. The signature covers the content, and each file has a checksum.
        config.RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED;
        config.ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED;
        return config;
    }

    private PutObjectRequest PutRequest(string name, ArraySegment<byte> content) => new()
    {
        BucketName = bucket,
        Key = root + name,
        InputStream = StreamOf(content),
        MD5Digest = DigestOf(content),
        UseChunkEncoding = false,
    };

    private async Task UploadPartsAsync(string key, string upload, IAsyncEnumerator<ArraySegment<byte>> part, CancellationToken cancellation)
    {
        List<PartETag> tags = [];
        do
        {
            UploadPartRequest Request() => new()
            {
                BucketName = bucket,
                Key = key,
                UploadId = upload,
                PartNumber = tags.Count + 1,
                InputStream = StreamOf(part.Current),
                MD5Digest = DigestOf(part.Current),
                UseChunkEncoding = false,
            };
            UploadPartResponse response = await SendAsync(token => client.UploadPartAsync(Request(), token), cancellation);
            tags.Add(new PartETag(tags.Count + 1, response.ETag));
        }
        while (await part.MoveNextAsync());
        CompleteMultipartUploadRequest completion = new() { BucketName = bucket, Key = key, UploadId = upload, PartETags = tags };
        await SendAsync(token => client.CompleteMultipartUploadAsync(completion, token), cancellation);
    }
}
