using System.Buffers.Binary;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Commands.Databases;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The commands on a whole database, which visit all of its shards, and those that name another database.</summary>
internal static class KeyspaceCommands
{
    private static readonly KeyScan Everything = new(0, 0, KeyScan.MaxCount, [(byte)'*'], []);

    public static RespCommand[] All =>
    [
        OnAllShards(new("SCAN", -2) { AsyncHandler = ScanAsync, Guard = CheckScan }),
        OnAllShards(new("KEYS", 2) { AsyncHandler = ListAsync, Guard = CheckScan }),
        OnAllShards(new("RANDOMKEY", 1) { AsyncHandler = PickAsync, Guard = CheckScan }),
        OnAllShards(new("DBSIZE", 1) { AsyncHandler = CountAsync, Guard = CheckCount }),
        .. FlushCommands.All.Select(OnAllShards),
        new("CLUSTERSCAN", -2) { AsyncHandler = ScanClusterAsync, Traits = CommandTraits.NotInTransaction },
        new("SWAPDB", 3) { Spec = DatabaseCalls.Find("SWAPDB"u8), Translator = Translate, Traits = CommandTraits.Barrier },
    ];

    /// <summary>Replaces the database number of MOVE with its keyspace.</summary>
    public static RespRequest TranslateMove(RespSession session, RespRequest request) =>
        RespRequest.Build(command => command.Add("GRID.MOVE").Add(request.Arguments[1]).Add(Destination(session, request, 2)));

    /// <summary>Replaces the database number of COPY with its keyspace.</summary>
    public static RespRequest TranslateCopy(RespSession session, RespRequest request) => RespRequest.Build(command =>
    {
        CommandArguments arguments = request.Arguments;
        command.Add(arguments[0]).Add(arguments[1]).Add(arguments[2]);
        for (int i = 3; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "DB"u8) && i + 1 < arguments.Count)
                command.Add("KEYSPACE").Add(Destination(session, request, ++i));
            else
                command.Add(arguments.Is(i, "REPLACE"u8) ? arguments[i] : throw CommandException.Syntax());
        }
    });

    /// <summary>Adds the engine's command, which a transaction uses if data commands follow.</summary>
    private static RespCommand OnAllShards(RespCommand command) => command with
    {
        Spec = DatabaseCalls.Find(Encoding.ASCII.GetBytes(command.Name)),
        Translator = Translate,
    };

    private static RespRequest Translate(RespSession session, RespRequest request) =>
        RespRequest.Build(command => DatabaseCalls.Translate(request.Arguments, () => session.Server.Databases, command));

    private static string Destination(RespSession session, RespRequest request, int index) =>
        session.Server.Databases[ConnectionCommands.ParseDatabase(session.Server, request.Arguments, index)];

    private static void CheckScan(RespSession session, string keyspace, CommandArguments arguments) =>
        session.Server.Demand(session.State, GridPermissions.Scan, session.Server.Commands.Resolve(arguments).Name, keyspace);

    private static void CheckCount(RespSession session, string keyspace, CommandArguments arguments) =>
        session.Server.Demand(session.State, GridPermissions.View, "DBSIZE", keyspace);

    private static Task ScanAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        KeyScan scan = KeyScan.Parse(request.Arguments);
        int[] shards = !scan.IsStart || session.ReportsKeys() ? session.Server.Data.ShardsOf(session.State.Keyspace) : [];
        return ScanAsync(session, scan, shards, reply);
    }

    /// <summary>Any silo continues any cursor, so it does not matter to which one a client routes it.</summary>
    private static Task ScanClusterAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        if (session.State.Role != PortRole.Cluster)
            throw ClusterCommands.Disabled();
        KeyScan scan = KeyScan.Parse(request.Arguments, allowsSlot: true);
        return scan.Slot is < 0 or >= Topology.SlotCount
            ? throw new CommandException("ERR Invalid or out of range slot")
            : ScanAsync(session, scan, session.Server.Data.ShardsOf(session.State.Keyspace), reply);
    }

    private static async Task ScanAsync(RespSession session, KeyScan scan, int[] shards, RespWriter reply)
    {
        (int shard, ulong position) = (scan.Shard, scan.Position);
        List<byte[]> keys = [];
        for (; shard < shards.Length && keys.Count < scan.Count; shard++)
        {
            ulong start = position;
            do
                position = await ReadPageAsync(session, shards[shard], position, scan, keys).ConfigureAwait(false);
            while (!KeyScan.CanStop(start, position));
            if (position != 0)
                break;
        }

        keys.RemoveAll(key => scan.Slot is { } slot && Topology.SlotOf(key) != slot);
        reply.Array(2);
        reply.Bulk(KeyScan.CursorOf(shard, shards.Length, position));
        reply.Array(keys.Count);
        keys.ForEach(key => reply.Bulk(key));
    }

    private static async Task ListAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        KeyScan query = Everything with { Pattern = request.Arguments[1].ToArray() };
        (int start, long count) = (reply.BeginAggregate(), 0);
        foreach (int shard in session.ReportsKeys() ? session.Server.Data.ShardsOf(session.State.Keyspace) : [])
        {
            ulong position = 0;
            do
            {
                List<byte[]> keys = [];
                position = await ReadPageAsync(session, shard, position, query, keys).ConfigureAwait(false);
                keys.ForEach(key => reply.Bulk(key));
                count += keys.Count;
            }
            while (position != 0);
        }

        reply.EndArray(start, count);
    }

    /// <summary>Picks one of the keys that follow a random position, in the first shard that has any.</summary>
    private static async Task PickAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        int[] shards = [.. session.Server.Data.ShardsOf(session.State.Keyspace)];
        Random.Shared.Shuffle(shards);
        KeyScan query = Everything with { Count = DatabaseCommands.RandomCandidates };
        List<byte[]> keys = [];
        foreach (int shard in shards)
        {
            await ReadPageAsync(session, shard, (ulong)Random.Shared.NextInt64() << 1, query, keys).ConfigureAwait(false);
            for (ulong position = 0; keys.Count == 0;)
            {
                if ((position = await ReadPageAsync(session, shard, position, query, keys).ConfigureAwait(false)) == 0)
                    break;
            }

            if (keys.Count > 0)
            {
                reply.Bulk(keys[Random.Shared.Next(keys.Count)]);
                return;
            }
        }

        reply.Null();
    }

    /// <summary>Adds one page of a shard's keys to a list.</summary>
    /// <returns>The next position, or 0 at the end of the shard.</returns>
    private static async Task<ulong> ReadPageAsync(RespSession session, int shard, ulong position, KeyScan query, List<byte[]> keys)
    {
        byte[] cursor = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(cursor, position);
        RespRequest request = RespRequest.Build(command => command.Add("GRID.KEYS").Add(cursor).Add(query.Count).Add(query.Pattern).Add(query.Type));
        ShardCall call = new(session, session.State.Keyspace, shard, ShardCommands.NoKey, isWrite: false) { IsForShard = true };
        byte[] page = await ShardCommands.CallAsync(session, call, ShardCommands.NoKey, request).ConfigureAwait(false);
        RespReader reader = new(RespErrors.ThrowIfError(page));
        reader.Read();
        position = BinaryPrimitives.ReadUInt64LittleEndian(reader.Read().Text);
        for (long left = reader.Read().Number; left > 0; left--)
            keys.Add(reader.Read().Text.ToArray());
        return position;
    }

    private static async Task CountAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CheckCount(session, session.State.Keyspace, request.Arguments);
        reply.Integer(session.ReportsKeys()
            ? (await session.Server.Data.GetKeyspace(session.State.Keyspace).GetStatisticsAsync().ConfigureAwait(false)).Entries
            : 0);
    }
}
