using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>The options of XADD and XTRIM. Approximate trimming (<c>~</c>) is exact, except that it stops at its limit.</summary>
internal struct TrimOptions
{
    private const long DefaultApproximateLimit = 10_000;

    private long? _maxLength;
    private StreamId? _minId;
    private long? _limit;
    private bool _isApproximate;
    private ReferencePolicy? _policy;

    /// <summary>Whether XADD must not create the stream.</summary>
    public bool NoCreate { get; private set; }

    /// <summary>Whether the consumer groups affect the trimming, which must then use <see cref="TrimWithReferences"/>.</summary>
    public readonly bool UsesReferences => Trims && _policy is ReferencePolicy.Delete or ReferencePolicy.Acknowledged;

    private readonly bool Trims => _maxLength is not null || _minId is not null;

    private readonly long MaxRemoved =>
        (_limit ?? (_isApproximate ? DefaultApproximateLimit : 0)) is > 0 and var limit ? limit : long.MaxValue;

    /// <summary>Parses the options that follow the key, and returns the index of the first argument that is not one.</summary>
    public int Parse(CommandArguments arguments, bool isAdd)
    {
        int i = 2;
        for (; i < arguments.Count; i++)
        {
            // No option starts like an ID.
            if (isAdd && arguments[i] is [<= (byte)'9', ..])
                break;
            bool hasValue = i + 1 < arguments.Count;
            if (hasValue && (arguments.Is(i, "MAXLEN"u8) || arguments.Is(i, "MINID"u8)))
                i = ParseThreshold(arguments, i);
            else if (hasValue && arguments.Is(i, "LIMIT"u8))
                _limit = arguments.Integer(++i) is >= 0 and var limit ? limit : throw new CommandException("ERR The LIMIT argument must be >= 0.");
            else if (isAdd && arguments.Is(i, "NOMKSTREAM"u8))
                NoCreate = true;
            else if (_policy is null && EntryReferences.PolicyAt(arguments, i) is { } policy)
                _policy = policy;
            else if (isAdd)
                break;
            else
                throw CommandException.Syntax();
        }

        return i;
    }

    /// <summary>Checks the combination of options.</summary>
    public readonly void Validate(bool isAdd)
    {
        if (_limit > 0 && !Trims)
            throw new CommandException("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
        if (!isAdd && !Trims)
            throw new CommandException("ERR syntax error, XTRIM must be called with a trimming strategy");
        if (_limit is not null && !_isApproximate)
            throw new CommandException("ERR syntax error, LIMIT cannot be used without the special ~ option");
    }

    /// <summary>Returns the ranks to remove, including that of an entry that is about to be appended.</summary>
    public readonly Ranks Select(StreamView stream, StreamId? appended)
    {
        if (!Trims || UsesReferences)
            return default;
        long first = stream.FirstRank;
        long end = stream.Items.Count + (appended is null ? 0 : 1);
        if (_maxLength is { } maxLength)
            end -= maxLength;
        else if (!(appended < _minId))
            stream.FindEntry(_minId!.Value, out end);
        return Ranks.Between(first, Math.Max(end, first)).Take(MaxRemoved);
    }

    /// <summary>Removes the oldest entries that the policy releases, and returns their number.</summary>
    public readonly long TrimWithReferences(Transaction transaction, StreamView stream)
    {
        EntryReferences references = new(transaction, stream, _policy!.Value);
        long length = stream.Length;
        long wanted = Math.Min(length - (_maxLength ?? 0), MaxRemoved);

        // Dropping a reference shifts the ranks of the entries, but not their distance from the end.
        List<long> distances = [];
        for (long distance = length; distance > 0 && distances.Count < wanted; distance--)
        {
            StreamId id = stream.IdAt(stream.Items.Count - distance);
            if (id > references.HighestRemovable || (_minId is { } minId && !(id < minId)))
                break;
            if (references.TryRelease(id))
                distances.Add(distance);
        }

        long end = stream.Items.Count;
        stream.Items.RemoveAll([.. distances.Select(distance => end - distance)]);
        return distances.Count;
    }

    private int ParseThreshold(CommandArguments arguments, int i)
    {
        if (Trims)
            throw new CommandException("ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
        bool isLength = arguments.Is(i++, "MAXLEN"u8);
        if (i + 1 < arguments.Count && arguments[i] is [(byte)'~' or (byte)'='])
            _isApproximate = arguments[i++][0] == '~';
        if (isLength)
            _maxLength = arguments.Integer(i) is >= 0 and var length ? length : throw new CommandException("ERR The MAXLEN argument must be >= 0.");
        else
            _minId = arguments.Id(i);
        return i;
    }
}
