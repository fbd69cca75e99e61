using System.Globalization;
using Grid.Commands.SortedSets;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Geospatial;

/// <summary>Commands for sorted sets whose scores are positions in the form of a <see cref="GeoHash"/>.</summary>
internal static class GeoCommands
{
    public static IEnumerable<CommandSpec> All => new CommandSpec[]
    {
        new("GEOADD", -5, KeyAccess.Write, Add),
        new("GEOPOS", -2, KeyAccess.Read, static (c, a) => Describe(c, a, asHash: false)),
        new("GEOHASH", -2, KeyAccess.Read, static (c, a) => Describe(c, a, asHash: true)),
        new("GEODIST", -4, KeyAccess.Read, Distance),
        new("GEOSEARCH", -7, KeyAccess.Read, static (c, a) => Search(c, a, GeoSyntax.Search, canStore: false)),
        new("GEOSEARCHSTORE", -8, KeyAccess.Read | KeyAccess.Write, static (c, a) => Search(c, a, GeoSyntax.Search, canStore: true))
        {
            Keys = (1, 2, 1),
        },
        Radius("GEORADIUS", GeoSyntax.Radius, canStore: true),
        Radius("GEORADIUS_RO", GeoSyntax.Radius, canStore: false),
        Radius("GEORADIUSBYMEMBER", GeoSyntax.RadiusByMember, canStore: true),
        Radius("GEORADIUSBYMEMBER_RO", GeoSyntax.RadiusByMember, canStore: false),
    };

    private static CommandSpec Radius(string name, GeoSyntax syntax, bool canStore) =>
        new(name, -GeoQuery.FirstOptionOf(syntax), KeyAccess.Read, (c, a) => Search(c, a, syntax, canStore))
        {
            CanWrite = canStore,
            KeyFinder = canStore ? (arguments, indexes) => FindKeys(arguments, syntax, indexes) : null,
        };

    private static void FindKeys(CommandArguments arguments, GeoSyntax syntax, PooledList<int> indexes)
    {
        int destination = 0;
        for (int i = GeoQuery.FirstOptionOf(syntax); i < arguments.Count; i++)
        {
            if (arguments.IsOption(i, "STORE"u8) || arguments.IsOption(i, "STOREDIST"u8))
                destination = ++i;
        }

        if (arguments.Count > 1)
            indexes.Add(1);
        if (destination != 0)
            indexes.Add(destination);
    }

    private static void Add(CommandContext context, CommandArguments arguments)
    {
        (int first, bool ifAbsent, bool ifPresent, bool countsChanged) = (2, false, false, false);
        for (; first < arguments.Count; first++)
        {
            if (arguments.Is(first, "NX"u8))
                ifAbsent = true;
            else if (arguments.Is(first, "XX"u8))
                ifPresent = true;
            else if (arguments.Is(first, "CH"u8))
                countsChanged = true;
            else
                break;
        }

        if (first == arguments.Count || (arguments.Count - first) % 3 != 0 || (ifAbsent && ifPresent))
            throw CommandException.Syntax();
        for (int i = first; i < arguments.Count; i += 3)
            _ = GeoPoint.Parse(arguments, i);
        Entry entry = context.Open(arguments[1]);
        SortedSet set = new(ifPresent ? entry.Find(EntryType.SortedSet) : entry.FindOrCreate(EntryType.SortedSet), context);
        int counted = 0;
        for (int i = first; i < arguments.Count; i += 3)
        {
            double score = GeoHash.Encode(arguments.Float(i), arguments.Float(i + 1));
            double? old = set.Find(arguments[i + 2], out long rank) ? set.At(SortedSetOrder.Member, rank).Score : null;
            if (old == score || (old is null ? ifPresent : ifAbsent))
                continue;
            if (old is null)
                set.Add(rank, arguments[i + 2], score);
            else
                set.Update(rank, arguments[i + 2], old.Value, score);
            counted += old is null || countsChanged ? 1 : 0;
        }

        context.Reply.Integer(counted);
    }

    private static void Describe(CommandContext context, CommandArguments arguments, bool asHash)
    {
        (SortedSet set, RespWriter reply) = (SortedSet.Open(context, arguments[1]), context.Reply);
        Span<byte> text = stackalloc byte[GeoHash.TextLength];
        reply.Array(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++)
        {
            double? score = set.ScoreOf(arguments[i]);
            if (score is null && asHash)
                reply.Null();
            else if (score is null)
                reply.NullArray();
            else if (asHash)
                reply.Bulk(GeoHash.Format(score.Value, text));
            else
                GeoPoint.FromScore(score.Value).Write(reply);
        }
    }

    private static void Distance(CommandContext context, CommandArguments arguments)
    {
        double unit = arguments.Count switch { 4 => 1, 5 => GeoQuery.ParseUnit(arguments, 4), _ => throw CommandException.Syntax() };
        SortedSet set = SortedSet.Open(context, arguments[1]);
        if (set.ScoreOf(arguments[2]) is { } from && set.ScoreOf(arguments[3]) is { } to)
            WriteDistance(context.Reply, GeoPoint.FromScore(from).MetersTo(GeoPoint.FromScore(to)) / unit);
        else
            context.Reply.Null();
    }

    private static void WriteDistance(RespWriter reply, double distance)
    {
        Span<byte> text = stackalloc byte[NumberText.MaxLength];
        distance.TryFormat(text, out int length, "F4", CultureInfo.InvariantCulture);
        reply.Bulk(text[..length]);
    }

    private static void Search(CommandContext context, CommandArguments arguments, GeoSyntax syntax, bool canStore)
    {
        SortedSet set = SortedSet.Open(context, arguments[syntax == GeoSyntax.Search && canStore ? 2 : 1]);
        GeoQuery query = new(set, syntax, canStore);
        query.Parse(arguments);
        if (query.DestinationIndex != 0)
            context.Demand(context.Keyspace, KeyAccess.Write);
        List<(double Distance, long Rank)> matches = set.Count > 0 ? FindMatches(context.Transaction, set, query) : [];
        if (query.IsDescending is not null)
            matches.Sort();
        if (query.IsDescending == true)
            matches.Reverse();
        if (query.Count is { } count && count < matches.Count)
            matches.RemoveRange((int)count, matches.Count - (int)count);
        if (query.DestinationIndex != 0)
            Store(context, context.Open(arguments[query.DestinationIndex]), set, query, matches);
        else
            WriteMatches(context.Reply, set, query, matches);
    }

    /// <summary>Returns the distance in the query's unit, and the rank by score, of each member in the area.</summary>
    private static List<(double Distance, long Rank)> FindMatches(Transaction transaction, SortedSet set, GeoQuery query)
    {
        GeoShape shape = query.Shape;
        List<(double, long)> matches = [];
        foreach ((long start, long end) in shape.Cover())
        {
            transaction.Spend(2 * SortedSet.StepsPerSearch);
            for (long rank = set.RankOf(start, []), endRank = set.RankOf(end, []); rank < endRank; rank++)
            {
                transaction.Spend(shape.Steps);
                var point = GeoPoint.FromScore(set.At(SortedSetOrder.Score, rank).Score);
                if (shape.Contains(point))
                    matches.Add((shape.Center.MetersTo(point) / query.MetersPerUnit, rank));
                if (query.TakesAny && matches.Count == query.Count)
                    return matches;
            }
        }

        return matches;
    }

    private static void Store(CommandContext context, Entry destination, SortedSet set, GeoQuery query, List<(double, long)> matches)
    {
        MemberList members = new(context);
        foreach ((double distance, long rank) in matches)
        {
            ScoredMember scored = set.At(SortedSetOrder.Score, rank);
            members.Add(query.StoresDistance ? new ScoredMember(scored.Member, distance) : scored);
        }

        members.StoreAsSortedSet(destination);
        context.Reply.Integer(matches.Count);
    }

    private static void WriteMatches(RespWriter reply, SortedSet set, GeoQuery query, List<(double, long)> matches)
    {
        int details = (query.WithDistance ? 1 : 0) + (query.WithHash ? 1 : 0) + (query.WithPosition ? 1 : 0);
        reply.Array(matches.Count);
        foreach ((double distance, long rank) in matches)
        {
            ScoredMember scored = set.At(SortedSetOrder.Score, rank);
            if (details > 0)
                reply.Array(1 + details);
            reply.Bulk(scored.Member);
            if (query.WithDistance)
                WriteDistance(reply, distance);
            if (query.WithHash)
                reply.Integer((long)scored.Score);
            if (query.WithPosition)
                GeoPoint.FromScore(scored.Score).Write(reply);
        }
    }
}
