using System.Net;
using System.Text;
using System.Threading.Channels;
using Grid.Cluster.Tests.Server;

namespace Grid.Examples.Running;

/// <summary>Receives OpenTelemetry exports, like a local collector.</summary>
internal sealed class Collector : IDisposable
{
    private readonly HttpListener _http = new();
    private readonly Channel<(string Path, string Text)> _received = Channel.CreateBounded<(string, string)>(new BoundedChannelOptions(1000) { FullMode = BoundedChannelFullMode.DropOldest });

    public Collector()
    {
        Address = $"http://127.0.0.1:{Ports.Free(1)[0]}";
        _http.Prefixes.Add(Address + "/");
        _http.Start();
        _ = ListenAsync();
    }

    /// <summary>The endpoint to export to.</summary>
    public string Address { get; }

    /// <summary>Waits until a request to the path contains the text.</summary>
    public async Task WaitForText(string path, string text)
    {
        using CancellationTokenSource deadline = new(Program.WaitLimit);
        await foreach ((string at, string printed) in _received.Reader.ReadAllAsync(deadline.Token))
        {
            if (at == path && printed.Contains(text, StringComparison.Ordinal))
                return;
        }
    }

    public void Dispose() => _http.Close();

    private async Task ListenAsync()
    {
        while (_http.IsListening)
        {
            try
            {
                HttpListenerContext call = await _http.GetContextAsync();
                using StreamReader body = new(call.Request.InputStream, Encoding.Latin1);
                _received.Writer.TryWrite((call.Request.Url!.AbsolutePath, await body.ReadToEndAsync()));
                call.Response.Close();
            }
            catch (Exception ended) when (ended is HttpListenerException or ObjectDisposedException or IOException)
            {
                // The sender timed out and will retry, or the listener has stopped.
            }
        }
    }
}
