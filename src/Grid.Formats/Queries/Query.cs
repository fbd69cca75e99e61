using Grid.Formats.Binary;

namespace Grid.Formats.Queries;

/// <summary>What a query returns for the entries that match. The numbers are part of the wire format.</summary>
internal enum QueryOutput : byte
{
    /// <summary>The whole value of each entry.</summary>
    Values = 0,

    /// <summary>The result of each selected term for each entry.</summary>
    Fields = 1,

    /// <summary>A <see cref="QueryGroup"/> for each combination of values of the selected terms.</summary>
    Groups = 2,
}

/// <summary>One level of a query's order.</summary>
internal readonly record struct QueryOrder(Term Term, bool IsDescending);

/// <summary>A query as a shard executes it.</summary>
internal sealed record Query(Term Filter)
{
    public const int MaxFields = 64;

    /// <summary>The query considers only the keys that start with this.</summary>
    public byte[] KeyPrefix { get; init; } = [];

    /// <summary>The query considers only the keys that end with this.</summary>
    public byte[] KeySuffix { get; init; } = [];

    /// <summary>The order. Entries that are equal in it are ordered by the hash of their key, in the direction of the first level.</summary>
    public IReadOnlyList<QueryOrder> Order { get; init; } = [];

    public QueryOutput Output { get; init; }

    /// <summary>The terms to return or to group by.</summary>
    public IReadOnlyList<Term> Selected { get; init; } = [];

    /// <summary>The terms whose sum, minimum and maximum each group has.</summary>
    public IReadOnlyList<Term> Aggregated { get; init; } = [];

    /// <exception cref="MalformedException">The query is invalid or exceeds a limit.</exception>
    public static Query Decode(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.StartsWith(TermCodec.Marker))
            throw new MalformedException("The query is invalid, or comes from a client that is too old. Upgrade the client.");
        SpanReader reader = new(bytes);
        Query query = Read(ref reader);
        return query.Output <= QueryOutput.Groups && reader.Remaining == 0 ? query : throw Invalid();
    }

    private static MalformedException Invalid() => new("The query is invalid or not known to this version.");

    public bool Considers(ReadOnlySpan<byte> key) => key.StartsWith(KeyPrefix) && key.EndsWith(KeySuffix);

    public byte[] Encode() => QueryParts.Encode(buffer =>
    {
        TermCodec codec = new();
        buffer.Write([TermCodec.Marker, (byte)Output]);
        codec.Write(buffer, [Filter]);
        buffer.WriteBytes(KeyPrefix);
        buffer.WriteBytes(KeySuffix);
        codec.Write(buffer, [.. Order.Select(static level => level.IsDescending ? new Term(TermKind.Descending, level.Term) : level.Term)]);
        codec.Write(buffer, Selected);
        codec.Write(buffer, Aggregated);
    });

    private static Query Read(ref SpanReader reader)
    {
        TermCodec codec = new();
        var output = (QueryOutput)reader.Read(2)[1];
        return new Query(codec.Read(ref reader) is [var filter] ? filter : throw Invalid())
        {
            Output = output,
            KeyPrefix = reader.ReadBytes().ToArray(),
            KeySuffix = reader.ReadBytes().ToArray(),
            Order = [.. codec.Read(ref reader).Select(LevelOf)],
            Selected = codec.Read(ref reader),
            Aggregated = codec.Read(ref reader),
        };

        static QueryOrder LevelOf(Term term) => term.Kind == TermKind.Descending ? new(term.Operands[0], true) : new(term, false);
    }
}
