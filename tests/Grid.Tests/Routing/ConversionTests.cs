using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Routing;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Regions;
using Grid.Server.Commands.Doctor;
using Grid.Silo.Keyspaces;
using Xunit;

namespace Grid.Tests.Routing;

/// <summary>Tests how the entries of a keyspace move when its prefix rules change, and how shards treat clients meanwhile.</summary>
public sealed class ConversionTests
{
    private const string Keyspace = ConversionRig.Keyspace;
    private const string Rule = PrefixRules.BullMq;

    private static readonly int Home = HashShard("mail");

    /// <summary>Keys of the queue "mail" that are not in its shard without the rule.</summary>
    private static readonly string[] Moving =
        [.. Enumerable.Range(0, 100).Select(static i => $"bull:mail:{i}").Where(static key => HashShard(key) != Home)];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_crash_at_any_step_loses_and_duplicates_nothing(bool cancels)
    {
        int steps = 0;
        for (bool hasEnded = false; !hasEnded; steps++)
        {
            using ConversionRig rig = Fill(new ConversionRig());
            SortedDictionary<string, string> before = rig.ReadAll();
            await StartAsync(rig);
            hasEnded = await rig.TryRunAsync(steps);
            bool isCanceled = cancels && rig.Conversion.Phase < ConversionPhase.Settling;
            if (isCanceled)
                await rig.Requests.CancelAsync(Keyspace);

            // The next run crashes too, at a step that varies, and then the commands of both arrive late.
            foreach (int limit in (int[])[1 + (steps * 7 % 31), int.MaxValue])
            {
                if (rig.Conversion.IsActive)
                    await rig.TryRunAsync(limit);
                await DeliverDelayedAsync(rig);
            }

            Assert.Equal((isCanceled ? null : Rule, 0), (rig.Routing.RulesOf(Keyspace)?.Text, rig.Routing.Frozen.Count));
            Assert.Equal(before, rig.ReadAll());
        }

        Assert.InRange(steps, 30, 200);
    }

    [Fact]
    public async Task A_persistent_key_does_not_get_the_default_expiry_when_it_moves()
    {
        using ConversionRig rig = Fill(new ConversionRig(defaultTimeToLiveMs: 3_600_000));
        Assert.All(Moving[..8], key => Assert.Equal(":1\r\n", rig.Run("PERSIST", key)));
        SortedDictionary<string, string> before = rig.ReadAll();
        await StartAsync(rig);
        await rig.TryRunAsync();
        Assert.Equal(before, rig.ReadAll());
    }

    [Fact]
    public async Task Removing_a_rule_spreads_the_keys_again()
    {
        using ConversionRig rig = new();
        Assert.Null(await rig.Requests.ChangeAsync(Keyspace, [Rule], [], "silo"));
        SortedDictionary<string, string> before = Fill(rig).ReadAll();
        Assert.NotNull(await rig.Requests.ChangeAsync(Keyspace, [], [Rule], "silo"));
        await rig.TryRunAsync();
        Assert.False(rig.Routing.HasRules);
        Assert.Equal(before, rig.ReadAll());
    }

    [Fact]
    public async Task A_conversion_continues_after_the_loss_of_the_store()
    {
        string folder = Directory.CreateTempSubdirectory("grid-conversion-").FullName;
        try
        {
            using ConversionRig rig = Fill(new ConversionRig(folder));
            SortedDictionary<string, string> before = rig.ReadAll();
            await StartAsync(rig);
            Assert.False(await rig.TryRunAsync(steps: 25));
            rig.Storage.Value = null;
            rig.RestartSilo();
            await rig.Keyspaces.InspectAsync();
            Assert.True(rig.Routing.IsFrozen(Keyspace));
            await rig.TryRunAsync();
            Assert.Equal(before, rig.ReadAll());
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [Theory]
    [InlineData(OperationKind.Get, "other")]
    [InlineData(OperationKind.Scan, "")]
    [InlineData(OperationKind.Statistics, "")]
    [InlineData(OperationKind.Clear, "")]
    public async Task No_client_sees_the_keyspace_while_its_keys_move(OperationKind kind, string key)
    {
        using ConversionRig rig = Fill(new ConversionRig());
        await StartAsync(rig);
        Assert.False(await rig.TryRunAsync(steps: 25));
        Assert.Equal(OperationStatus.RoutingChanged, rig.Send(Home, new Op(kind, key)).Done.Only.Status);
        Assert.Equal(OperationStatus.Overloaded, rig.Send(Home, new Op(kind, key), version: 0).Done.Only.Status);
        Op set = Op.Set("mail") with { Keyspace = "other" };
        Assert.Equal(OperationStatus.Ok, rig.Send(Home, set, durability: WriteDurability.Primary).Done.Only.Status);
    }

    [Fact]
    public async Task A_count_that_was_sent_before_the_keys_moved_is_rejected()
    {
        using ConversionRig rig = Fill(new ConversionRig());
        Op count = new(OperationKind.Statistics, "");
        long before = rig.Routing.Version;
        await StartAsync(rig);
        long frozen = rig.Routing.Version;
        await rig.TryRunAsync();
        Assert.Equal(OperationStatus.RoutingChanged, rig.Send(Home, count, before).Done.Only.Status);
        Assert.Equal(OperationStatus.RoutingChanged, rig.Send(Home, count, frozen).Done.Only.Status);
        Assert.Equal(OperationStatus.Ok, rig.Send(Home, count).Done.Only.Status);
        Assert.Equal(OperationStatus.Ok, rig.Send(Home, count with { Keyspace = "other" }, before).Done.Only.Status);
    }

    [Fact]
    public async Task A_transaction_that_was_prepared_before_the_freeze_moves_too()
    {
        using ConversionRig rig = Fill(new ConversionRig());
        string other = Moving.First(static key => HashShard(key) != HashShard(Moving[0]));
        Ticket prepared = rig.Begin("MSET", Moving[0], "new", other, "new");
        rig.Deliver(count: 1);
        Assert.True(prepared.IsWaiting);
        await StartAsync(rig);
        await rig.TryRunAsync();
        Assert.Equal("+OK\r\n", prepared.Done.Only.Value);
        Assert.Equal("*2\r\n$3\r\nnew\r\n$3\r\nnew\r\n", rig.Run("MGET", Moving[0], other));
        Assert.NotEmpty(rig.ReadAll());
    }

    [Fact]
    public async Task A_client_that_ignores_rules_is_refused_for_matching_keys_only()
    {
        using ConversionRig rig = new();
        await rig.Requests.ChangeAsync(Keyspace, [Rule], [], "silo");
        long old = rig.Routing.BaseVersion;
        await rig.Requests.ChangeAsync("another", [Rule], [], "silo");
        foreach (long version in (long[])[0, old, rig.Routing.BaseVersion])
        {
            Result refused = rig.Send(HashShard(Moving[0]), Op.Set(Moving[0]), version).Done.Only;
            Assert.Equal(OperationStatus.Invalid, refused.Status);
            Assert.Equal(version != 0, refused.Value?.Contains("Upgrade the client", StringComparison.Ordinal) is true);
            Assert.Equal(OperationStatus.Invalid, rig.Send(Home, Op.Changes(prefix: Moving[0]), version).Done.Only.Status);
            Assert.Equal(OperationStatus.Ok, rig.Send(Home, Op.Set("bull:{mail}:1"), version).Done.Only.Status);
            Assert.Equal(OperationStatus.Ok, rig.Send(Home, Op.Scan("bull:mail:"), version).Done.Only.Status);
        }

        Assert.Equal(OperationStatus.RoutingChanged, rig.Send(Home, Op.Set(Moving[0]), KeyspaceRouting.InitialVersion).Done.Only.Status);
        Assert.Equal(OperationStatus.Ok, rig.Send(Home, Op.Set(Moving[1]), old + 1).Done.Only.Status);
        Assert.Equal([Moving[1], "bull:{mail}:1"], rig.ReadAll().Keys);
    }

    [Fact]
    public async Task Readers_of_the_log_do_not_take_a_move_for_a_change()
    {
        using ConversionRig rig = Fill(new ConversionRig());
        int shard = HashShard(Moving[0]);
        PrimaryRig primary = rig[shard];
        long mark = primary.Core.Record.Mark;
        ulong position = EntryVersion.Pack(1, primary.Core.LogEnd);
        rig.Run("SET", Moving[0], "last");
        await StartAsync(rig);
        await rig.TryRunAsync();

        ChangePageReader page = new(rig.Send(shard, Op.Changes(position, mark)).Done.Only.Bytes);
        Assert.Equal((1, false), (page.Count, page.Missed));
        page = new(rig.Send(shard, Op.Changes(page.Next, mark)).Done.Only.Bytes);
        Assert.Equal((0, true), (page.Count, page.Missed));

        Assert.True(IsLostFor(Keyspace));
        Assert.False(IsLostFor("other"));

        bool IsLostFor(string followed)
        {
            PooledBuffer runs = PooledBuffer.Rent(256);
            PrimaryState state = new(mark, 1, primary.Core.LogEnd, NowMs: 1);
            new LogExporter(name => name == followed).Read(primary.Copy, state, new LogCursor(shard, mark, position, []), runs);
            return ChangeRun.ReadAll(runs.Memory).Single().IsLost;
        }
    }

    [Fact]
    public async Task Requests_that_cannot_be_carried_out_change_nothing()
    {
        using ConversionRig rig = Fill(new ConversionRig());
        await AssertRefusedAsync("can match the same key", rig.Requests.ChangeAsync(Keyspace, [Rule, "bull:a:{}:"], [], "silo"));
        await AssertRefusedAsync("Grid's own keyspaces", rig.Requests.ChangeAsync("grid-locks", [Rule], [], "silo"));
        await AssertRefusedAsync("nothing to cancel", rig.Requests.CancelAsync(Keyspace));
        Assert.Null(rig.Storage.Value);

        await StartAsync(rig);
        Assert.Equal(rig.Conversion, await rig.Requests.ChangeAsync(Keyspace, [Rule], [], "another silo"));
        await AssertRefusedAsync("is changing", rig.Requests.ChangeAsync(Keyspace, [], [Rule], "silo"));

        static async Task AssertRefusedAsync(string reason, Task request) =>
            Assert.Contains(reason, (await Assert.ThrowsAsync<GridException>(() => request)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Transactions_on_the_keys_of_one_name_suggest_a_rule()
    {
        using ConversionRig rig = new();
        string other = Moving.First(static key => HashShard(key) != HashShard(Moving[0]));
        rig.Run("MSET", Moving[0], "1", other, "2");
        rig.Run("MGET", Moving[0], other);
        rig.Run("MGET", Moving[0], other, "bull:other:1");
        PrimaryRig home = rig[HashShard(Moving[0])];
        (string keyspace, byte[] prefix, long calls) = Assert.Single(home.Core.SharedPrefixes.Top(home.Now));
        Assert.Equal(2, calls);

        Findings findings = new();
        RoutingChecks.Check(new TransactionReport { SharedPrefixes = [new(ReportedKey.Of(keyspace, prefix), 1000)] }, findings);
        Assert.EndsWith("grid keyspace route ks --add 'bull:{}:'", Assert.Single(findings.All).Change, StringComparison.Ordinal);
    }

    [Fact]
    public void The_first_format_of_a_piece_is_written_and_read()
    {
        const string Golden = "00" + "02" + "016B" + "0200000000000000" + "03" + "05" + "0607";
        CollectionPiece piece = new() { Key = "k"u8, Version = 2, ExpiryUnixMs = 3, TotalItems = 5, IsLast = true, Items = [6, 7] };
        Assert.Equal(Golden, Convert.ToHexString(piece.ToArray()));
        CollectionPiece read = CollectionPiece.ReadMoved(Convert.FromHexString(Golden));
        Assert.Equal((2UL, 3, 5, "0607"), (read.Version, read.ExpiryUnixMs, read.TotalItems, Convert.ToHexString(read.Items)));
        Assert.Throws<MalformedException>(static () => CollectionPiece.Read(Convert.FromHexString(Golden)));
    }

    private static int HashShard(string key) => ShardHash.Shard(Encoding.UTF8.GetBytes(key), ConversionRig.Shards);

    private static async Task StartAsync(ConversionRig rig) => Assert.NotNull(await rig.Requests.ChangeAsync(Keyspace, [Rule], [], "silo"));

    private static async Task DeliverDelayedAsync(ConversionRig rig)
    {
        foreach ((int shard, byte[] command) in rig.Delayed.ToArray())
            await rig.CallAsync(shard, command, Durability.Persisted, CancellationToken.None);
    }

    /// <summary>Adds entries of every type, some of which need several pieces.</summary>
    private static ConversionRig Fill(ConversionRig rig)
    {
        string[] many = [.. Enumerable.Range(0, 200).Select(static i => $"{i}.{new string('0', 40)}")];
        string[][] commands =
        [
            ["SET", Moving[0], "value", "PX", "90000"],
            ["SET", Moving[1], new string('x', 10_000)],
            ["RPUSH", Moving[2], .. many],
            ["PEXPIRE", Moving[2], "3600000"],
            ["HSET", Moving[3], .. many],
            ["HPEXPIRE", Moving[3], "80000", "FIELDS", "2", many[0], many[198]],
            ["SADD", Moving[4], "a", "b"],
            ["ZADD", Moving[5], .. many],
            .. many.Take(100).Select(static (value, i) => (string[])["XADD", Moving[6], $"{i + 1}-0", "field", value]),
            ["XGROUP", "CREATE", Moving[6], "group", "0"],
            ["XCLAIM", Moving[6], "group", "consumer", "0", "1-0", "FORCE"],
            ["PFADD", Moving[7], "a"],
            ["SET", "bull:news:1", "another queue"],
            ["SET", "bull:{tag}:1", "tagged"],
            ["SET", "plain", "stays"],
        ];
        Assert.All(commands, command => Assert.False(rig.Run(command).StartsWith('-'), command[0]));
        return rig;
    }
}
