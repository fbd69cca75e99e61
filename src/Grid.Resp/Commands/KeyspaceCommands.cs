using System.Text;
using Grid.Commands;
using Grid.Commands.Databases;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>The commands on a whole database, which visit all of its shards, and those that name another database.</summary>
internal static class KeyspaceCommands
{
    private static readonly KeyScan Everything = new(0, 0, KeyScan.MaxCount, KeyScan.AnyKey, []);

    public static RespCommand[] All =>
    [
        OnAllShards(new("SCAN", -2) { AsyncHandler = ScanAsync, Guard = CheckScan }),
        OnAllShards(new("KEYS", 2) { AsyncHandler = ListAsync, Guard = CheckScan }),
        OnAllShards(new("RANDOMKEY", 1) { AsyncHandler = PickAsync, Guard = CheckScan }),
        OnAllShards(new("DBSIZE", 1) { AsyncHandler = CountAsync, Guard = CheckCount }),
        .. FlushCommands.All.Select(OnAllShards),
        new("CLUSTERSCAN", -2) { AsyncHandler = ScanClusterAsync, Traits = CommandTraits.NotInTransaction },
        new("SWAPDB", 3) { Spec = DatabaseCalls.Find("SWAPDB"u8), Translator = TranslateSwap, Traits = CommandTraits.Barrier },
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
        RespRequest.Build(command => DatabaseCalls.Translate(request.Arguments, () => session.State.Databases, command));

    private static RespRequest TranslateSwap(RespSession session, RespRequest request)
    {
        RespRequest translated = Translate(session, request);
        if (IsPermitted(1) && IsPermitted(2))
            session.Audit(DatabaseCalls.DescribeIfDestructive(request.Arguments, session.State.Keyspace)!);
        return translated;

        bool IsPermitted(int argument) =>
            session.Server.Missing(session.State, GridPermissions.Data, Destination(session, request, argument)) == GridPermissions.None;
    }

    private static string Destination(RespSession session, RespRequest request, int index) =>
        DatabaseCalls.KeyspaceOf(request.Arguments.Integer(index), session.State.Databases);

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
        return scan.Slot is < 0 or >= ClusterSlots.Count
            ? throw new CommandException("ERR Invalid or out of range slot")
            : ScanAsync(session, scan, session.Server.Data.ShardsOf(session.State.Keyspace), reply);
    }

    private static async Task ScanAsync(RespSession session, KeyScan scan, int[] shards, RespWriter reply)
    {
        KeyPageReader pages = new(session, shards, scan, wantedKeys: scan.Count);
        KeyWalk<byte[]> walk = pages.Walk;
        foreach (int index in walk.Scan(scan))
            await pages.ReadAsync(index).ConfigureAwait(false);
        walk.Found.RemoveAll(key => scan.Slot is { } slot && ClusterSlots.Of(key) != slot);
        reply.Array(2);
        reply.Bulk(walk.Cursor);
        reply.Array(walk.Found.Count);
        walk.Found.ForEach(key => reply.Bulk(key));
    }

    private static async Task ListAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        KeyScan query = Everything with { Pattern = request.Arguments[1].ToArray() };
        int[] shards = session.ReportsKeys() ? session.Server.Data.ShardsOf(session.State.Keyspace) : [];
        int start = reply.BeginAggregate();
        int emptyLength = reply.Buffer.Length;
        long count = 0;
        KeyPageReader pages = new(session, shards, query, wantedKeys: int.MaxValue);
        KeyWalk<byte[]> walk = pages.Walk;
        foreach (int index in walk.All(DiscardKeys))
        {
            await pages.ReadAsync(index).ConfigureAwait(false);
            walk.Found.ForEach(key => reply.Bulk(key));
            count += walk.Found.Count;
            walk.Found.Clear();
        }

        reply.EndArray(start, count);

        void DiscardKeys()
        {
            reply.Buffer.Truncate(emptyLength);
            count = 0;
        }
    }

    private static async Task PickAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        int[] shards = [.. session.Server.Data.ShardsOf(session.State.Keyspace)];
        Random.Shared.Shuffle(shards);
        KeyPageReader pages = new(session, shards, Everything with { Count = DatabaseCommands.RandomCandidates }, wantedKeys: 1);
        KeyWalk<byte[]> walk = pages.Walk;
        foreach (int index in walk.Sample(first: 0, start: (ulong)Random.Shared.NextInt64() << 1))
            await pages.ReadAsync(index).ConfigureAwait(false);
        if (walk.Found.Count == 0)
            reply.Null();
        else
            reply.Bulk(walk.Found[Random.Shared.Next(walk.Found.Count)]);
    }

    private static async Task CountAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CheckCount(session, session.State.Keyspace, request.Arguments);
        reply.Integer(session.ReportsKeys()
            ? (await DirectCount.ReadAsync(session.Server.Data.GetKeyspace(session.State.Keyspace)).ConfigureAwait(false)).Entries
            : 0);
    }
}
