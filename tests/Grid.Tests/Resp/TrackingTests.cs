using System.Text;
using System.Threading.Channels;
using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>CLIENT TRACKING on a change feed that the test writes. The database db1 has a feed that starts only when the test says so.</summary>
public sealed class TrackingTests : IDisposable
{
    private const string All = ">2 $10 invalidate _";

    private readonly RespRig _rig = new();
    private readonly Channel<byte[]?> _changes = Channel.CreateUnbounded<byte[]?>();
    private readonly TaskCompletionSource<IAsyncEnumerable<byte[]?>> _lateFeed = new();
    private readonly RespRig.Client _client;

    public TrackingTests()
    {
        _rig.Server.Tracking.Source = keyspace => keyspace == "db1" ? _lateFeed.Task : Task.FromResult(_changes.Reader.ReadAllAsync());
        _client = _rig.Connect();
        _client.Call("HELLO 3");
    }

    public void Dispose()
    {
        _client.Session.Dispose();
        _rig.Dispose();
    }

    [Theory]
    [InlineData("ON", "GET a;MGET b c", "a b c")]
    [InlineData("ON", "SET a 1;INCR b", "")]
    [InlineData("ON", "MULTI;GET a;EXEC;MULTI;GET b;DISCARD", "a")]
    [InlineData("ON", "MULTI;GET a;SET a 1;EXEC", "a")]
    [InlineData("ON", "EVAL \"return 1\" 1 c", "c")]
    [InlineData("ON OPTIN", "GET a;CLIENT CACHING YES;GET b;GET c", "b")]
    [InlineData("ON OPTIN", "CLIENT CACHING YES;MULTI;GET a;GET b;EXEC;GET c", "a b")]
    [InlineData("ON OPTOUT", "GET a;CLIENT CACHING NO;GET b;GET c", "a c")]
    [InlineData("ON BCAST", "PING", "a a b c")]
    [InlineData("ON BCAST PREFIX b PREFIX c", "GET a", "b c")]
    public async Task A_change_is_reported_for_the_tracked_keys(string options, string commands, string keys)
    {
        RespRig.Client last = ConnectLast();
        Assert.Equal("+OK", _client.Call($"CLIENT TRACKING {options}"));
        _client.Call(commands.Split(';'));
        Change("a", "a", "b", "c", "z");
        await ReadAsync(last, Invalidation("z"));
        Assert.Equal(
            string.Join(' ', keys.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(Invalidation)),
            _client.Read().Replace($" {Invalidation("z")}", "", StringComparison.Ordinal));
    }

    /// <summary>In the other order, the client would cache the reply and never get another invalidation.</summary>
    [Fact]
    public async Task An_invalidation_follows_the_reply_to_a_read_in_flight()
    {
        RespRig.Client last = ConnectLast();
        _client.Call("CLIENT TRACKING ON");
        _client.Send("GET a");
        Change("a", "z");
        await ReadAsync(last, Invalidation("z"));
        Assert.Equal("", _client.Read());
        _rig.RunAll();
        Assert.Equal($"_ {Invalidation("a")}", _client.Read());
    }

    [Fact]
    public void A_clients_own_write_is_invalidated_before_its_reply()
    {
        _rig.LocalShards.UnionWith([0, 1, 2, 3]);
        Assert.Equal($"+OK _ {Invalidation("a")} +OK", _client.Call("CLIENT TRACKING ON", "GET a", "SET a 1"));
    }

    [Fact]
    public async Task A_gap_in_the_feed_invalidates_all_keys_and_its_failure_closes_the_connection()
    {
        _client.Call("CLIENT TRACKING ON", "GET a");
        _changes.Writer.TryWrite(null);
        await ReadAsync(_client, All);
        _changes.Writer.Complete(new InvalidOperationException());
        await UntilAsync(() => _client.IsClosed);
    }

    [Theory]
    [InlineData("CLIENT TRACKING ON;SELECT 1;GET a")]
    [InlineData("CLIENT TRACKING ON BCAST;SELECT 1")]
    public async Task A_cache_that_precedes_the_feed_of_its_database_is_invalidated(string commands)
    {
        _client.Call(commands.Split(';'));
        _lateFeed.SetResult(Channel.CreateUnbounded<byte[]?>().Reader.ReadAllAsync(TestContext.Current.CancellationToken));
        await ReadAsync(_client, All);
    }

    [Fact]
    public async Task Invalidations_are_redirected_to_another_silo()
    {
        using RespRig other = new(joins: _rig);
        RespRig.Client receiver = other.Connect();
        receiver.Call("SUBSCRIBE __redis__:invalidate");
        Assert.StartsWith("-ERR The client ID", _client.Call("CLIENT TRACKING ON REDIRECT 1"), StringComparison.Ordinal);
        Assert.Equal("+OK _ _", _client.Call($"CLIENT TRACKING ON REDIRECT {receiver.Session.State.Id}", "GET a", "GET b"));
        Change("a");
        await ReadAsync(receiver, "*3 $7 message $20 __redis__:invalidate *1 $1 a");

        other.Server.Clients.Remove(receiver.Session);
        Change("b");
        await ReadAsync(_client, $">2 $21 tracking-redir-broken :{receiver.Session.State.Id}");

        _rig.Node.HasSuspendedSilos = true;
        _client.Call("GET c");
        Change("c");
        await UntilAsync(() => _client.IsClosed);
    }

    [Fact]
    public void The_oldest_keys_are_evicted_at_the_memory_limit()
    {
        TrackedKeys keys = new();
        Tracker tracker = new(_client.Session, new TrackingOptions(), static (_, _) => Task.FromResult(true));
        byte[] key = new byte[64 << 10];
        int added = 0;
        for (; !keys.TryEvict(out byte[] evicted, out IReadOnlyCollection<Tracker> readers) || !IsFirst(evicted, readers); added++)
        {
            Assert.InRange(added, 0, TrackedKeys.MaxBytes / key.Length);
            BitConverter.TryWriteBytes(key, added);
            keys.Add(key, tracker);
        }

        bool IsFirst(byte[] evicted, IReadOnlyCollection<Tracker> readers) => BitConverter.ToInt32(evicted) == 0 && readers.Single() == tracker;
    }

    [Fact]
    public void A_broadcast_needs_the_permission_to_scan()
    {
        _rig.SetUsers("reader read:*");
        Assert.StartsWith("+OK -NOPERM", _client.Call("AUTH reader reader", "CLIENT TRACKING ON BCAST"), StringComparison.Ordinal);
    }

    private static string Invalidation(string key) => $">2 $10 invalidate *1 ${key.Length} {key}";

    private static async Task ReadAsync(RespRig.Client client, string expected)
    {
        string output = "";
        await UntilAsync(() => (output = client.Read()).Length > 0);
        Assert.Equal(expected, output);
    }

    private static async Task UntilAsync(Func<bool> isDone)
    {
        for (int poll = 0; !isDone(); poll++)
        {
            Assert.True(poll < 30_000);
            await Task.Delay(1, TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Connects a client that tracks only the key z, whose invalidation shows that the earlier changes have been handled.</summary>
    private RespRig.Client ConnectLast()
    {
        RespRig.Client last = _rig.Connect();
        last.Call("HELLO 3", "CLIENT TRACKING ON", "GET z");
        return last;
    }

    private void Change(params string[] keys) => Array.ForEach(keys, key => _changes.Writer.TryWrite(Encoding.ASCII.GetBytes(key)));
}
