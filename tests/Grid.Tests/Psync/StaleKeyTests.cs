using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Client;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Following.Links;
using Grid.Following.Psync;
using Grid.Formats.Following;
using Grid.Tests.Following;
using Xunit;

namespace Grid.Tests.Psync;

/// <summary>Follows a real server with three real primaries, and interrupts the link while it copies keys.</summary>
public sealed class StaleKeyTests : IAsyncLifetime
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(120);

    /// <summary>Each line depends on the result of a command that Grid does not replay. Repeating any of them changes the data.</summary>
    private static readonly string[] Writes =
    [
        "DEL 0set 1sorted 2moved 0renamed", "SADD 0set a b c d e f", "SORT 0set BY missing* ALPHA STORE 1sorted", "RPUSH 1sorted x",
        "LMOVE 1sorted 2moved LEFT RIGHT", "INCR 2count", "RPUSH 2moved y", "COPY 2moved 0copy REPLACE", "RENAME 2moved 0renamed",
        "RPUSH 0log z", "LMOVE 0renamed 0log LEFT RIGHT", "LPOP 1sorted",
    ];

    private readonly TcpListener _listener = new(IPAddress.Loopback, port: 0);
    private RedisServer _source = null!;
    private LinkRig _rig = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _source = await RedisServer.StartAsync(dump: null, "--repl-diskless-sync", "no", "--repl-ping-replica-period", "3600");
        _listener.Start();
        _ = RelayAsync();
        _rig = new LinkRig($"redis://{_listener.LocalEndpoint}");
        await _rig.Target.ReadPositionsAsync(Token);
        await CatchUpAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _listener.Dispose();
        _rig.Dispose();
        await _source.DisposeAsync();
    }

    [Fact]
    public async Task A_run_can_fail_at_any_batch_and_the_next_one_applies_every_write_once()
    {
        for (int failing = 1, calls = failing; calls >= failing; failing++)
        {
            Write(Writes);
            calls = 0;
            _rig.Intercept = (call, _) => IsBatch(call) && ++calls == failing ? throw new GridUnavailableException("Injected.") : null;
            await Record.ExceptionAsync(CatchUpAsync);
            bool hasFailed = calls >= failing;
            _rig.Intercept = static (_, _) => null;
            Write("RPUSH 1sorted between", "RPUSH 0log between");
            await CatchUpAsync();
            AssertEqual("1sorted", "2moved", "0renamed", "0copy", "0log", "2count");
            calls = hasFailed ? failing + 1 : 0;
        }

        Assert.Equal(1, FullSyncs());
    }

    [Fact]
    public async Task A_change_that_a_shard_rejects_is_copied_without_a_sync()
    {
        Write("RPUSH 0large a b", "INCR 1count", "RENAME 0large 1large", "RPUSH 1large c", "INCR 1count", "INCR 2count");
        _rig.Intercept = static (call, _) =>
            call.AsSpan().IndexOf("RENAME"u8) < 0 ? null : "-LIMIT a call can write at most 63 MiB\r\n"u8.ToArray();
        await CatchUpAsync();
        AssertEqual("0large", "1large", "1count", "2count");
        Assert.Equal(1, FullSyncs());
    }

    [Fact]
    public async Task A_lexical_range_of_members_with_different_scores_has_the_result_of_the_source()
    {
        Write("ZADD 0z 1 d 2 a 3 e 4 b 5 f", "ZRANGESTORE 1z 0z [a [d BYLEX", "ZREMRANGEBYLEX 0z [a [d");
        await CatchUpAsync();
        AssertEqual("0z", "1z");
    }

    [Fact]
    public async Task A_shard_that_restarts_without_a_copied_key_gets_it_again()
    {
        Write("RPUSH 0list b a", "SORT 0list ALPHA STORE 1sorted");
        bool isLoaded = false;
        bool hasRestarted = false;
        _rig.Intercept = (call, _) =>
        {
            if (isLoaded && !hasRestarted)
            {
                hasRestarted = true;
                _rig.Shards.RestartFromDisk(shard: 1, kept: 0);
            }
            else if (!isLoaded && call.AsSpan().IndexOf("GRID.LOAD"u8) >= 0)
            {
                isLoaded = true;

                // The commit of the round may still be in flight. If the restart lost that too, the link would need a new sync.
                while (_rig.Shards.Messages.Count > 0)
                    _rig.Shards.Deliver(0);
                _rig.Shards.Persist(shard: 1);
            }

            return null;
        };
        await Assert.ThrowsAsync<GridUnavailableException>(CatchUpAsync);
        await CatchUpAsync();
        AssertEqual("1sorted");
        Assert.Equal(1, FullSyncs());
    }

    [Fact]
    public async Task A_run_that_ends_with_more_stale_keys_than_a_position_lists_is_followed_by_a_sync()
    {
        string[] keys = [.. Enumerable.Range(0, 10).Select(static number => $"1{number}{new string('k', 1000)}")];
        Write(["RPUSH 0list b a", .. keys.Select(static key => $"SORT 0list ALPHA STORE {key}")]);
        _rig.Intercept = static (call, _) =>
            call.AsSpan().IndexOf("GRID.LOAD"u8) < 0 ? null : throw new GridUnavailableException("Injected.");
        await Assert.ThrowsAsync<GridUnavailableException>(CatchUpAsync);
        _rig.Intercept = static (_, _) => null;
        await CatchUpAsync();
        AssertEqual(keys);
        Assert.Equal(2, FullSyncs());
    }

    [Fact]
    public async Task A_refused_copy_names_the_key_and_the_remedy()
    {
        Write("RPUSH 0list b a", "SORT 0list ALPHA STORE 1sorted", "ACL SETUSER default -dump");
        IOException failure = await Assert.ThrowsAsync<IOException>(CatchUpAsync);
        Assert.Contains("'1sorted'", failure.Message, StringComparison.Ordinal);
        Assert.Contains("ACL SETUSER", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_position_with_gaps_has_a_fixed_format_that_starts_with_a_negative_offset()
    {
        StaleKeys stale = new();
        stale.Add("ks", "a"u8);
        stale.Omit("ks", "b"u8, "is too large");
        byte[] stored = new StreamPosition(258, "id"u8.ToArray()) { Gaps = stale.Encode(), Revision = 3 }.ToArray();
        const string Prefix = "0000000000000080" + "03000000" + "0C000000" + "01026B730161" + "02026B730162";
        Assert.Equal(Prefix + "02010000000000006964", Convert.ToHexString(stored));

        StaleKeys restored = new();
        restored.Restore(StreamPosition.Read(stored).Gaps.Span);
        Assert.Equal((2, 1), (restored.Describe().Pending, restored.Describe().Omitted));
        Assert.Equal(258, StreamPosition.Read(stored).Offset);
    }

    private static bool IsBatch(byte[] call) => call.AsSpan().IndexOf("GRID.FOLLOW"u8) >= 0;

    private void Write(params string[] commands) => Array.ForEach(commands, command => _source.Do(command.Split(' ')));

    private SourceInfo Info() => new((string)_source.Do("INFO")!);

    private long FullSyncs() => Info().Number("sync_full");

    private void AssertEqual(params string[] keys)
    {
        foreach (string key in keys)
        {
            byte[] expected = Encoding.Latin1.GetBytes((string?)_source.Do("DUMP", key) ?? "");
            Assert.True(DigestOf(expected).Describe(DigestOf(_rig.Run($"DUMP {key}")), comparesTimes: false) is null, $"{key} differs.");
        }

        static EntryDigest DigestOf(byte[] dump) => dump.Length == 0 ? default : EntryDigest.Of(dump, expiryUnixMs: null, nowMs: 0);
    }

    /// <summary>Runs the link until every shard has stored the source's offset without gaps.</summary>
    private async Task CatchUpAsync()
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(Token);
        long offset = Info().Offset;
        Task run = new PsyncSession(_rig.Target, grid: null!, "", new HurriedTime()).RunAsync(ended.Token);
        using CancellationTokenSource overdue = new(Limit);
        try
        {
            while (!_rig.Target.Link.IsComplete || !Array.TrueForAll(await _rig.Target.ReadPositionsAsync(Token), IsCurrent))
            {
                if (await Task.WhenAny(run, Task.Delay(TimeSpan.FromMilliseconds(5), Token)) == run)
                    await run;
                overdue.Token.ThrowIfCancellationRequested();
            }
        }
        finally
        {
            await ended.CancelAsync();
            await run.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }

        bool IsCurrent(FollowRecord record) => record.Positions.Values.FirstOrDefault() is { } stored
            && StreamPosition.Read(stored) is { Gaps.IsEmpty: true } at && at.Offset >= offset;
    }

    /// <summary>Gives the server's socket a TCP port.</summary>
    private async Task RelayAsync()
    {
        while (true)
            _ = RelayAsync(await _listener.AcceptSocketAsync(Token));
    }

    private async Task RelayAsync(Socket accepted)
    {
        accepted.NoDelay = true;
        await using NetworkStream client = new(accepted, ownsSocket: true);
        using Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(_source.SocketPath), Token);
        await using NetworkStream server = new(socket);
        await Task.WhenAny(client.CopyToAsync(server, Token), server.CopyToAsync(client, Token));
    }

    /// <summary>Makes every elapsed time seem so long that a checkpoint follows each round and no read waits.</summary>
    private sealed class HurriedTime : TimeProvider
    {
        private long _ticks;

        public override long GetTimestamp() => Interlocked.Add(ref _ticks, TimestampFrequency);
    }
}
