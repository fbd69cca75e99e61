using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using Grid.Testing;
using Xunit;

namespace Grid.Core.Tests.Formats.Oracles;

/// <summary>A private redis-server for one test, listening on a socket in a temporary folder.</summary>
internal sealed class RedisServer : IAsyncDisposable
{
    private const string SocketName = "redis.sock";

    private readonly TemporaryFolder _folder;
    private readonly Process _process;
    private readonly Socket _socket;
    private readonly RedisTalk _talk;

    private RedisServer(TemporaryFolder folder, Process process, Socket socket)
    {
        _folder = folder;
        _process = process;
        _socket = socket;
        _talk = new RedisTalk(new BufferedStream(new NetworkStream(socket), 64 << 10));
    }

    /// <summary>The server's working directory.</summary>
    public string Folder => _folder.Root;

    public string SocketPath => _folder.File(SocketName);

    /// <summary>Starts a server, which loads <paramref name="dump"/> if there is one.</summary>
    public static Task<RedisServer> StartAsync(byte[]? dump = null, params string[] settings) =>
        StartProgramAsync(Tool.Need("redis-server"), dump, settings);

    /// <summary>Starts the server of <see cref="Tool.NeedReferenceServer"/>.</summary>
    public static Task<RedisServer> StartReferenceAsync() => StartProgramAsync(Tool.NeedReferenceServer(), dump: null, settings: []);

    /// <summary>Sends a command and returns a string, a number, null or a list of these. Each character represents one byte.</summary>
    public object? Do(params string[] words) => Do(words.Select(Encoding.Latin1.GetBytes).ToArray());

    /// <summary>Sends a binary command.</summary>
    public object? Do(params byte[][] words) => AsText(_talk.Call([.. words]));

    /// <summary>Saves the data set and returns the dump.</summary>
    public byte[] Save()
    {
        Assert.Equal("OK", Do("SAVE"));
        return File.ReadAllBytes(_folder.File("dump.rdb"));
    }

    public async ValueTask DisposeAsync()
    {
        _socket.Dispose();
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
        _folder.Dispose();
    }

    private static async Task<RedisServer> StartProgramAsync(string program, byte[]? dump, string[] settings)
    {
        TemporaryFolder folder = new();
        if (dump is not null)
            await File.WriteAllBytesAsync(folder.File("dump.rdb"), dump);
        string socketPath = folder.File(SocketName);
        ProcessStartInfo start = new(
            program,
            ["--port", "0", "--unixsocket", socketPath, "--dir", folder.Root, "--save", "", "--databases", "32", .. settings])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,

            // SORT compares text in the order of the server's locale.
            Environment = { ["LC_ALL"] = "C" },
        };
        Process process = Process.Start(start)!;
        await WaitUntilReadyAsync(process);
        Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(socketPath));
        return new RedisServer(folder, process, socket);
    }

    private static async Task WaitUntilReadyAsync(Process process)
    {
        CancellationToken ending = TestContext.Current.CancellationToken;
        StringBuilder log = new();
        while (await process.StandardOutput.ReadLineAsync(ending) is { } line)
        {
            log.AppendLine(line);
            if (line.Contains("ready to accept connections", StringComparison.OrdinalIgnoreCase))
                return;
        }

        throw new InvalidOperationException($"redis-server did not start: {log}{await process.StandardError.ReadToEndAsync(ending)}");
    }

    private static object? AsText(object? reply) => reply switch
    {
        byte[] bytes => Encoding.Latin1.GetString(bytes),
        List<object?> several => several.Select(AsText).ToList(),
        _ => reply,
    };
}
