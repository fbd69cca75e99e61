using System.Text;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Following;
using Grid.Formats.Operations;
using Grid.Tests.Following.Simulated;
using Xunit;

namespace Grid.Tests.Following;

/// <summary>What clients and links can do with a followed keyspace on its primaries.</summary>
public sealed class FollowedKeyspaceTests : IDisposable
{
    private const string Followed = FollowerShards.Keyspace;

    private static readonly FollowFence Fence = new(FollowerShards.Link, FollowerShards.Token, Run: 5);

    private readonly FollowerShards _shards = new();

    public FollowedKeyspaceTests()
    {
        for (int shard = 0; shard < FollowerShards.Count; shard++)
        {
            _shards.Learn(shard, View(isComplete: true));
            PooledBuffer command = PooledBuffer.Rent(64);
            FollowBatch.WriteFence(command, Fence, shard, resetsPositions: false);
            Assert.StartsWith("$", Await(_shards.Execute(shard, command.Span.ToArray())).Value);
        }

        Assert.Equal("+OK\r\n", Apply("SET 0a 1", "SET 1a 2"));
    }

    public void Dispose() => _shards.Dispose();

    [Fact]
    public void Every_kind_of_write_is_rejected_with_the_reason()
    {
        Op[] writes =
        [
            Op.Set("0a"), Op.Delete("0a"), Op.Add("0a", 1), Op.Expire("0a", 1), Op.Clear(), Command("SET 0a 2"), Command("DEL 0missing"),
            Command("GETEX 0a PERSIST"), Command("MSET 0a 2 1a 3"), Command("SORT 0list STORE 0a"),
            Command("GRID.DB.FLUSHDB"), Command("GRID.DB.SWAPDB other ks") with { Keyspace = "other" },
            Command("GRID.MOVE 0b ks") with { Keyspace = "other" },
        ];
        Do(Op.Set("0b") with { Keyspace = "other" });
        Assert.All(writes, write => Assert.Contains("READONLY Keyspace 'ks' follows another system through link 'link'", Do(write).Value));
        Assert.Equal(("1", "2", null), (Do(Op.Get("0a")).Value, _shards.StoredAt("1a"), _shards.StoredAt("0b")));
    }

    [Fact]
    public void The_fast_path_for_sets_rejects_them_too()
    {
        Op[] sets = [Op.Set("0x") with { Keyspace = "other" }, Op.Set("0a"), Op.Set("0b"), Op.Set("0y") with { Keyspace = "other" }];
        Answer answer = _shards[0].Execute(Requests.Build(sets, number: 1, firstOperation: 1)).Done;
        Assert.Equal(
            [OperationStatus.Ok, OperationStatus.Invalid, OperationStatus.Invalid, OperationStatus.Ok],
            answer.Results.Select(static result => result.Status));
    }

    [Fact]
    public void A_participant_rejects_a_write_whose_home_does_not_know_the_link()
    {
        _shards.Learn(0, null);
        Assert.StartsWith("-READONLY", Do(Command("MSET 0a 5 1a 5")).Value);
        Assert.Equal(("1", "2"), (_shards.StoredAt("0a"), _shards.StoredAt("1a")));
    }

    [Fact]
    public void An_incomplete_keyspace_can_only_be_counted()
    {
        _shards.Learn(0, View(isComplete: false));
        Op[] reads = [Op.Get("0a"), Op.Scan(), Command("EXISTS 0a"), Command("MGET 0a 1a")];
        Assert.All(reads, read => Assert.Contains("LOADING Keyspace 'ks' is incomplete", Do(read).Value));
        Assert.Equal(OperationStatus.Ok, Do(Op.Count()).Status);
        Assert.Equal(OperationStatus.NotFound, Do(Op.Get("0a") with { Keyspace = "other" }).Status);
    }

    [Fact]
    public void An_expired_entry_is_hidden_until_the_source_decides()
    {
        Apply("PEXPIREAT 0a 1", "PEXPIREAT 1a 1");
        _shards.Tick();
        Assert.Equal((OperationStatus.NotFound, ":0\r\n"), (Do(Op.Get("0a")).Status, Do(Command("EXISTS 0a 1a")).Value));
        Apply("PERSIST 0a", "PERSIST 1a");
        Assert.Equal(":2\r\n", Do(Command("EXISTS 0a 1a")).Value);
    }

    [Fact]
    public void An_expired_entry_keeps_its_expiry_when_it_moves_between_shards()
    {
        Apply("PEXPIREAT 1a 1");
        Apply("RENAME 1a 0b");
        Assert.Equal(("2", OperationStatus.NotFound), (_shards.StoredAt("0b"), Do(Op.Get("0b")).Status));
    }

    [Fact]
    public void A_promoted_keyspace_removes_its_expired_entries()
    {
        Apply("PEXPIREAT 0a 1");
        _shards.Learn(0, null);
        for (int tick = 0; tick < 20; tick++)
            _shards.Tick();
        Assert.Null(_shards.StoredAt("0a"));
    }

    [Fact]
    public void A_batch_fails_as_a_whole_and_names_the_command()
    {
        Assert.StartsWith("-ERR LPUSH failed in keyspace 'ks': WRONGTYPE", Apply("SET 0a 9", "LPUSH 1a x"));
        Assert.StartsWith("-ERR BF.ADD failed in keyspace 'ks': ERR unknown command", Apply("SET 0a 9", "BF.ADD 0b x"));
        Assert.StartsWith("-ERR a command uses a key of a shard that its batch does not name", Apply("RENAME 0a 2a"));
        Assert.Equal("1", _shards.StoredAt("0a"));
    }

    [Fact]
    public void A_link_needs_its_token_and_stays_in_its_keyspaces()
    {
        FollowBatch batch = new FollowBatch().Advance(0, [], []).Add("other", SimulatedSource.Encode("SET", "0a", "9"));
        Assert.StartsWith("-FENCED", Send(batch, Fence with { Token = "guessed" }));
        Assert.StartsWith("-ERR the link does not follow keyspace 'other'", Send(batch, Fence));
    }

    [Fact]
    public void The_first_format_of_a_position_is_kept()
    {
        const string Golden = "0101740501730A" + "0201000000000000" + "6964";
        FollowRecord record = new("t", 5);
        record.SetPosition("s", new StreamPosition(0x102, "id"u8.ToArray()).ToArray());
        PooledBuffer bytes = PooledBuffer.Rent(64);
        record.Write(bytes);
        Assert.Equal(Golden, Convert.ToHexString(bytes.Span));
        FollowRecord read = FollowRecord.Read(Convert.FromHexString(Golden));
        Assert.Equal(("t", 5, 0x102), (read.Token, read.Run, StreamPosition.Read(read.PositionOf("s")).Offset));
        Assert.Equal("follow-position:\u0002\0\0\0link", Encoding.Latin1.GetString(FollowRecord.KeyOf(2, "link"u8)));
    }

    private static FollowedKeyspace View(bool isComplete) => new(FollowerShards.Link, FollowerShards.Token, isComplete);

    private static Op Command(string text) => new(OperationKind.WriteCommand, "0") { Encoded = SimulatedSource.Encode(text.Split(' ')) };

    private string? Apply(params string[] commands) => Send(
        commands.Aggregate(
            new FollowBatch().Advance(0, [], []).Advance(1, [], []),
            static (batch, command) => batch.Add(Followed, SimulatedSource.Encode(command.Split(' ')))),
        Fence);

    private string? Send(FollowBatch batch, FollowFence fence)
    {
        PooledBuffer command = PooledBuffer.Rent(64);
        batch.Write(command, fence);
        return Await(_shards.Execute(batch.Home, command.Span.ToArray())).Value;
    }

    private Result Do(Op operation) => Await(_shards.Execute(0, operation));

    private Result Await(Ticket ticket)
    {
        while (_shards.Messages.Count > 0)
            _shards.Deliver(0);
        return ticket.Done.Only;
    }
}
