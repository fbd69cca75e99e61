using Amazon.Runtime;
using Amazon.S3;
using Azure.Storage.Blobs;
using Grid.Cluster.Tests.Observability;
using Grid.Cluster.Tests.Server;
using Grid.Server.Backups.Stores;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>
/// SeaweedFS or Azurite on loopback, without telemetry. Every client gets an endpoint, a region and static credentials, because the SDKs
/// would otherwise contact the metadata services of their clouds.
/// </summary>
internal sealed class ObjectStoreServer : IAsyncDisposable
{
    private const string Bucket = "backups";
    private const string Account = "grid";
    private const string Region = "us-east-1";

    private static readonly string Key = Convert.ToBase64String("the key of a test server"u8);

    private readonly int[] _ports = Ports.Free(9);
    private readonly string _scheme;

    private ObjectStoreServer(string scheme, string folder)
    {
        _scheme = scheme;
        Process = scheme == "s3" ? StartSeaweed(folder) : StartAzurite(folder);
        Relay = new StoreRelay(_ports[0], _ports[1]);
    }

    public ChildProcess Process { get; }

    public StoreRelay Relay { get; }

    public string Location => $"{_scheme}://{Bucket}/prod/grid";

    public Dictionary<string, string> Variables => new()
    {
        ["AWS_ENDPOINT_URL_S3"] = Endpoint,
        ["AWS_REGION"] = Region,
        ["AWS_ACCESS_KEY_ID"] = Account,
        ["AWS_SECRET_ACCESS_KEY"] = Key,
        ["AWS_SESSION_TOKEN"] = "",
        ["AWS_EC2_METADATA_DISABLED"] = "true",
        ["AZURE_STORAGE_CONNECTION_STRING"] = Connection,
    };

    private string Endpoint => $"http://127.0.0.1:{_ports[0]}";

    private string Connection => $"DefaultEndpointsProtocol=http;AccountName={Account};AccountKey={Key};BlobEndpoint={Endpoint}/{Account}";

    /// <summary>Starts the server for <c>s3</c> or <c>azure</c>, or skips the test if it is not installed.</summary>
    public static async Task<ObjectStoreServer> StartAsync(string scheme, string folder)
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        ObjectStoreServer server = new(scheme, folder);
        try
        {
            Exception? last = null;
            await Until.AnswersAsync(
                "the bucket exists",
                async () => (last = await Record.ExceptionAsync(server.CreateBucketAsync)) is null || server.Process.HasExited,
                () => $"{last?.Message}\n{server.Process.Errors}");
            Assert.False(server.Process.HasExited, server.Process.Errors);
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    public IBackupStore Open(string? location = null) => BackupLocation.Parse(location ?? Location).OpenRemote(Variables.GetValueOrDefault);

    public ValueTask DisposeAsync()
    {
        Relay.Dispose();
        return Process.DisposeAsync();
    }

    private static string Find(string program, string folder)
    {
        string path = Tool.Find(program) ?? Path.Combine(Deployed.Root, "artifacts", folder, program);
        Assert.SkipUnless(File.Exists(path), $"This test needs {program}. With micromamba, 'bash .ci/run --all' installs it.");
        return path;
    }

    private ChildProcess StartSeaweed(string folder)
    {
        File.WriteAllText(
            Path.Combine(folder, "s3.json"),
            $$"""{"identities":[{"name":"test","credentials":[{"accessKey":"{{Account}}","secretKey":"{{Key}}"}],"actions":["Admin"]}]}""");
        string[] services = ["s3", "master", "volume", "filer"];
        string[] arguments =
        [
            "server", "-s3", "-s3.config=s3.json", "-dir=.", "-ip=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
            "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=f.sock",
            .. services.Select((name, i) => $"-{name}.port={_ports[1 + i]}"),
            .. services.Select((name, i) => $"-{name}.port.grpc={_ports[5 + i]}"),
        ];
        return ChildProcess.Start(Find("weed", "seaweedfs/bin"), arguments, folder);
    }

    private ChildProcess StartAzurite(string folder) => ChildProcess.Start(
        Find("azurite-blob", "azurite/node_modules/.bin"),
        ["--blobHost", "127.0.0.1", "--blobPort", $"{_ports[1]}", "--disableTelemetry", "--skipApiVersionCheck", "--silent"],
        folder,
        new Dictionary<string, string> { ["AZURITE_ACCOUNTS"] = $"{Account}:{Key}" });

    private async Task CreateBucketAsync()
    {
        if (_scheme == "azure")
        {
            await new BlobContainerClient(Connection, Bucket).CreateIfNotExistsAsync();
            return;
        }

        AmazonS3Config config = new() { ServiceURL = Endpoint, AuthenticationRegion = Region, ForcePathStyle = true };
        using AmazonS3Client client = new(new BasicAWSCredentials(Account, Key), config);
        await client.PutBucketAsync(Bucket);
    }
}
