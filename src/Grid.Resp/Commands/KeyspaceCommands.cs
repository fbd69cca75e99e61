using System.Buffers.Binary;
using System.Buffers.Text;
using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The commands on a whole database, which visit all of its shards, and those that name another database.</summary>
internal static class KeyspaceCommands
{
    /// <summary>
    /// A SCAN cursor has the shard above the first bits of a hash. It stays below 2^53, because JavaScript clients keep it in a number.
    /// </summary>
    private const int PositionBits = 40;
    private const int DroppedBits = 64 - PositionBits;

    private const int DefaultCount = 10;
    private const int KeysPerPage = 4096;
    private const int RandomCandidates = 16;

    public static RespCommand[] All =>
    [
        new("SCAN", -2) { AsyncHandler = ScanAsync, Guard = CheckScan, Traits = CommandTraits.AllShards },
        new("KEYS", 2) { AsyncHandler = ListAsync, Guard = CheckScan, Traits = CommandTraits.AllShards },
        new("RANDOMKEY", 1) { AsyncHandler = PickAsync, Guard = CheckScan, Traits = CommandTraits.AllShards },
        new("DBSIZE", 1) { AsyncHandler = CountAsync, Guard = CheckCount, Traits = CommandTraits.AllShards },
        .. FlushCommands.All,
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

    private static string Destination(RespSession session, RespRequest request, int index) =>
        session.Server.Databases[ConnectionCommands.ParseDatabase(session.Server, request.Arguments, index)];

    private static void CheckScan(RespSession session, string keyspace, CommandArguments arguments) =>
        session.Server.Demand(session.State, GridPermissions.Scan, session.Server.Commands.Resolve(arguments).Name, keyspace);

    private static void CheckCount(RespSession session, string keyspace, CommandArguments arguments) =>
        session.Server.Demand(session.State, GridPermissions.View, "DBSIZE", keyspace);

    private static async Task ScanAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        (ulong cursor, Query query) = ParseScan(request.Arguments);
        int[] shards = cursor != 0 || session.ReportsKeys() ? session.Server.Data.ShardsOf(session.State.Keyspace) : [];
        (ulong shard, ulong position) = (cursor >> PositionBits, cursor << DroppedBits);
        List<byte[]> keys = [];
        while (shard < (ulong)shards.Length && keys.Count < query.Count)
        {
            ulong start = position;
            position = await ReadPageAsync(session, shards[shard], position, query, keys).ConfigureAwait(false);

            // Dropping bits moves the position back, which can only repeat a key, but the cursor must still advance.
            while (position != 0 && position >> DroppedBits == start >> DroppedBits)
                position = await ReadPageAsync(session, shards[shard], position, query, keys).ConfigureAwait(false);
            if (position != 0)
                break;
            shard++;
        }

        reply.Array(2);
        reply.Bulk(shard < (ulong)shards.Length ? (long)((shard << PositionBits) | (position >> DroppedBits)) : 0);
        reply.Array(keys.Count);
        keys.ForEach(key => reply.Bulk(key));
    }

    private static (ulong Cursor, Query Query) ParseScan(CommandArguments arguments)
    {
        if (!Utf8Parser.TryParse(arguments[1], out ulong cursor, out int read) || read != arguments[1].Length)
            throw new CommandException("ERR invalid cursor");
        Query query = new(DefaultCount, "*"u8.ToArray(), []);
        for (int i = 2; i < arguments.Count; i += 2)
        {
            query = i + 1 == arguments.Count ? throw CommandException.Syntax()
                : arguments.Is(i, "COUNT"u8) && arguments.Integer(i + 1) is >= 1 and var count ? query with { Count = count }
                : arguments.Is(i, "MATCH"u8) ? query with { Pattern = arguments[i + 1].ToArray() }
                : arguments.Is(i, "TYPE"u8) ? query with { Type = arguments[i + 1].ToArray() }
                : throw CommandException.Syntax();
        }

        return (cursor, query with { Count = Math.Min(query.Count, KeysPerPage) });
    }

    private static async Task ListAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        Query query = new(KeysPerPage, request.Arguments[1].ToArray(), []);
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
        Query query = new(RandomCandidates, "*"u8.ToArray(), []);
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
    private static async Task<ulong> ReadPageAsync(RespSession session, int shard, ulong position, Query query, List<byte[]> keys)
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

    private sealed record Query(long Count, byte[] Pattern, byte[] Type);
}
