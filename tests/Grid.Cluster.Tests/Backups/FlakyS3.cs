using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Grid.Cluster.Tests.Server;
using Grid.Server.Backups.Stores;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Grid.Cluster.Tests.Backups;

/// <summary>
/// A protected S3 bucket for small files, on loopback. It demands checksums as Object Lock does, refuses deletes, and fails some requests.
/// </summary>
internal sealed class FlakyS3 : IAsyncDisposable
{
    private readonly ConcurrentDictionary<string, byte[]> _files = new();
    private readonly int _port = Ports.Free(1)[0];
    private readonly WebApplication _server;
    private int _downloads;

    public FlakyS3()
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, _port));
        _server = builder.Build();
        _server.Run(ServeAsync);
    }

    /// <summary>Whether two of every nine downloads fail: one is throttled, and one breaks off.</summary>
    public bool IsFailing { get; set; }

    /// <summary>The responses to the next uploads.</summary>
    public ConcurrentQueue<StoreError> UploadErrors { get; } = new();

    public Dictionary<string, string> Variables => new()
    {
        ["AWS_ENDPOINT_URL_S3"] = $"http://127.0.0.1:{_port}",
        ["AWS_REGION"] = "us-east-1",
        ["AWS_ACCESS_KEY_ID"] = "test",
        ["AWS_SECRET_ACCESS_KEY"] = "test",
        ["AWS_SESSION_TOKEN"] = "",
        ["AWS_EC2_METADATA_DISABLED"] = "true",
    };

    public Task StartAsync() => _server.StartAsync();

    public IBackupStore Open(string location) => BackupLocation.Parse(location).OpenRemote(Variables.GetValueOrDefault);

    public void Clear() => _files.Clear();

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private static Task FailAsync(HttpContext http, HttpStatusCode status, string code)
    {
        http.Response.StatusCode = (int)status;
        return http.Response.WriteAsync($"<Error><Code>{code}</Code><Message>{code}</Message></Error>");
    }

    private Task ServeAsync(HttpContext http)
    {
        string name = http.Request.Path.Value!.Split('/', 3)[^1];
        return http.Request.Method switch
        {
            "GET" when http.Request.Query.ContainsKey("list-type") => ListAsync(http, http.Request.Query["prefix"].ToString()),
            "GET" when _files.TryGetValue(name, out byte[]? file) => DownloadAsync(http, file),
            "GET" => FailAsync(http, HttpStatusCode.NotFound, "NoSuchKey"),
            "PUT" when http.Request.Headers.ContentMD5.Count > 0 => UploadAsync(http, name),
            _ => FailAsync(http, HttpStatusCode.Forbidden, "AccessDenied"),
        };
    }

    private Task ListAsync(HttpContext http, string prefix)
    {
        IEnumerable<string> found = _files.Keys.Where(name => name.StartsWith(prefix, StringComparison.Ordinal))
            .Select(static name => $"<Contents><Key>{name}</Key></Contents>");
        return http.Response.WriteAsync($"<ListBucketResult>{string.Concat(found)}</ListBucketResult>", Encoding.UTF8);
    }

    private async Task UploadAsync(HttpContext http, string name)
    {
        byte[] content = new byte[http.Request.ContentLength ?? 0];
        await http.Request.Body.ReadExactlyAsync(content);
        if (UploadErrors.TryDequeue(out StoreError error))
            await FailAsync(http, error.Status, error.Code!);
        else if (http.Request.Headers.IfNoneMatch.Count == 0)
            _files[name] = content;
        else if (!_files.TryAdd(name, content))
            await FailAsync(http, HttpStatusCode.PreconditionFailed, "PreconditionFailed");
    }

    private Task DownloadAsync(HttpContext http, byte[] file)
    {
        int fault = IsFailing ? Interlocked.Increment(ref _downloads) % 9 : 0;
        if (fault == 1)
            return FailAsync(http, HttpStatusCode.ServiceUnavailable, "SlowDown");
        var range = http.Request.GetTypedHeaders().Range!.Ranges.Single();
        Memory<byte> part = file.AsMemory((int)range.From!..(int)Math.Min(range.To!.Value + 1, file.Length));
        http.Response.StatusCode = (int)HttpStatusCode.PartialContent;
        http.Response.ContentLength = part.Length;
        return http.Response.Body.WriteAsync(fault == 3 ? part[..(part.Length / 2)] : part).AsTask();
    }
}
