using Grid.Commands.Hashes;
using Grid.Commands.SortedSets;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Keys;

/// <summary>One run of <c>SORT</c> or <c>SORT_RO</c>.</summary>
internal sealed class SortCommand
{
    /// <summary>The cost of sorting one element, in the steps of <see cref="Transaction.Spend"/>.</summary>
    private const int StepsPerElement = 25;

    /// <summary>The length of the copy of an element that is compared first. A read at a random rank costs much more.</summary>
    private const int CopiedBytes = 48;

    private const int MaxWeightBytes = RespWriter.MaxReplyBytes;

    /// <summary>A result of at most 1/N of the elements is selected with a heap, instead of sorting all.</summary>
    private const int SelectedPart = 16;

    private readonly CommandContext _context;
    private readonly List<int> _gets = [];
    private readonly long _offset;
    private readonly long _count = -1;
    private readonly int _by;
    private readonly int _store;
    private readonly bool _isDescending;
    private readonly bool _isAlphabetic;
    private readonly bool _keepsOrder;
    private Collection? _source;
    private EntryType _type;

    private SortCommand(CommandContext context, CommandArguments arguments, bool canStore)
    {
        _context = context;
        for (int i = 2; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "ASC"u8) || arguments.Is(i, "DESC"u8))
                _isDescending = arguments.Is(i, "DESC"u8);
            else if (arguments.Is(i, "ALPHA"u8))
                _isAlphabetic = true;
            else if (arguments.IsOption(i, "LIMIT"u8, values: 2))
                (_offset, _count) = (arguments.Integer(++i), arguments.Integer(++i));
            else if (canStore && arguments.IsOption(i, "STORE"u8))
                _store = ++i;
            else if (arguments.IsOption(i, "BY"u8))
                _keepsOrder |= !arguments[_by = ++i].Contains((byte)'*');
            else if (arguments.IsOption(i, "GET"u8))
                _gets.Add(++i);
            else
                throw CommandException.Syntax();
        }
    }

    public static CommandSpec[] All =>
    [
        new("SORT", -2, KeyAccess.Read, static (c, a) => new SortCommand(c, a, canStore: true).Run(a)) { CanWrite = true, KeyFinder = FindKeys },
        new("SORT_RO", -2, KeyAccess.Read, static (c, a) => new SortCommand(c, a, canStore: false).Run(a)),
    ];

    private static void FindKeys(CommandArguments arguments, PooledList<int> indexes)
    {
        int store = 0;
        for (int i = 2; i < arguments.Count; i++)
        {
            if (arguments.IsOption(i, "STORE"u8))
                store = ++i;
            else
                i += arguments.Is(i, "LIMIT"u8) ? 2 : arguments.Is(i, "BY"u8) || arguments.Is(i, "GET"u8) ? 1 : 0;
        }

        if (arguments.Count > 1)
            indexes.Add(1);
        if (store != 0)
            indexes.Add(store);
    }

    private void Run(CommandArguments arguments)
    {
        if (_store != 0)
            _context.Demand(_context.Keyspace, KeyAccess.Write);
        Entry entry = _context.Open(arguments[1]);
        _type = entry.Type is EntryType.Set or EntryType.SortedSet ? entry.Type.Value : EntryType.List;
        _source = entry.Find(_type);
        long length = _type == EntryType.SortedSet ? _source!.Count / 2 : _source?.Count ?? 0;
        long first = Math.Clamp(_offset, 0, length), count = _count < 0 ? length - first : Math.Min(_count, length - first);
        int[]? order = _keepsOrder ? null : Sort(arguments, (int)Math.Min(length, int.MaxValue), first + count);

        // A result to store is collected first, because the destination can be one of the keys that are read.
        PooledBuffer? result = _store == 0 ? null : _context.Transaction.Scratch.Buffer();
        if (result is null)
            _context.Reply.Array(count * Math.Max(1, _gets.Count));
        for (long position = first; position < first + count; position++)
        {
            ReadOnlySpan<byte> element = ElementAt(order?[position] ?? (_isDescending ? length - 1 - position : position));
            if (_gets.Count == 0)
                Output(result, element, exists: true);
            foreach (int get in _gets)
            {
                bool exists = TryLookUp(arguments[get], element, out ReadOnlySpan<byte> value);
                Output(result, value, exists);
            }
        }

        if (result is not null)
            Store(_context.Open(arguments[_store]), result.Span);
    }

    /// <summary>Adds a value to the result to store, in which a missing one is empty, or else to the reply.</summary>
    private void Output(PooledBuffer? result, ReadOnlySpan<byte> value, bool exists)
    {
        if (result is not null)
            result.WriteBytes(result.Length + value.Length <= Transaction.MaxCreatedBytes ? value : throw CommandException.ResultTooLarge());
        else if (exists)
            _context.Reply.Bulk(value);
        else
            _context.Reply.Null();
    }

    /// <summary>Returns the ranks of the first <paramref name="needed"/> elements of the result, or more.</summary>
    /// <remarks>Equal weights are ordered by element.</remarks>
    private int[] Sort(CommandArguments arguments, int length, long needed)
    {
        _context.Transaction.Spend((long)length * StepsPerElement);
        Range[] copies = new Range[length];
        double[] numbers = new double[length];
        Range[] texts = new Range[_isAlphabetic && _by != 0 ? length : 0];
        PooledBuffer bytes = _context.Transaction.Scratch.Buffer();
        for (int rank = 0; rank < length; rank++)
        {
            ReadOnlySpan<byte> weight = ElementAt(rank);
            copies[rank] = Append(bytes, weight[..Math.Min(weight.Length, CopiedBytes)]);
            bool exists = _by == 0 || TryLookUp(arguments[_by], weight, out weight);
            if (!_isAlphabetic && exists && !NumberText.TryParse(weight, out numbers[rank]))
                throw new CommandException("ERR One or more scores can't be converted into double");
            if (texts.Length == 0)
                continue;

            // A missing text sorts before an empty one.
            numbers[rank] = exists ? 1 : 0;
            if (bytes.Length + (long)weight.Length > MaxWeightBytes + ((rank + 1L) * CopiedBytes))
                throw new ReplyTooLargeException();
            texts[rank] = Append(bytes, weight);
        }

        Comparison<int> compare = _isDescending ? (left, right) => Compare(right, left) : Compare;
        int[] order = needed <= length / SelectedPart ? SelectFirst(length, (int)needed, compare) : [.. Enumerable.Range(0, length)];
        Array.Sort(order, compare);
        return order;

        int Compare(int left, int right)
        {
            int result = numbers[left].CompareTo(numbers[right]);
            if (result == 0 && texts.Length > 0)
                result = bytes.Span[texts[left]].SequenceCompareTo(bytes.Span[texts[right]]);
            if (result != 0)
                return result;
            ReadOnlySpan<byte> copy = bytes.Span[copies[left]];
            result = copy.SequenceCompareTo(bytes.Span[copies[right]]);
            return result != 0 || copy.Length < CopiedBytes ? result : ElementAt(left).SequenceCompareTo(ElementAt(right));
        }
    }

    private static Range Append(PooledBuffer buffer, ReadOnlySpan<byte> bytes)
    {
        buffer.Write(bytes);
        return (buffer.Length - bytes.Length)..buffer.Length;
    }

    /// <summary>Returns the ranks that come first, in no order.</summary>
    private static int[] SelectFirst(int length, int count, Comparison<int> compare)
    {
        PriorityQueue<int, int> lastOnTop = new(count, Comparer<int>.Create((left, right) => compare(right, left)));
        for (int rank = 0; rank < length; rank++)
        {
            if (rank < count)
                lastOnTop.Enqueue(rank, rank);
            else
                lastOnTop.EnqueueDequeue(rank, rank);
        }

        return [.. lastOnTop.UnorderedItems.Select(static item => item.Element)];
    }

    private ReadOnlySpan<byte> ElementAt(long rank) => _type switch
    {
        EntryType.List => _source![rank].Value,
        EntryType.Set => _source![rank].Key,
        _ => new SortedSet(_source, _context).At(SortedSetOrder.Score, rank).Member,
    };

    /// <summary>Resolves <c>#</c>, <c>prefix*suffix</c> or <c>prefix*suffix->field</c> for an element.</summary>
    private bool TryLookUp(ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> element, out ReadOnlySpan<byte> value)
    {
        _context.Transaction.Spend(1 + ((pattern.Length + element.Length) >> 6));
        value = pattern.SequenceEqual("#"u8) ? element : default;
        int star = pattern.IndexOf((byte)'*');
        if (star < 0)
            return pattern.SequenceEqual("#"u8);
        ReadOnlySpan<byte> suffix = pattern[(star + 1)..], field = default;
        if (suffix.IndexOf("->"u8) is >= 0 and var arrow && arrow + 2 < suffix.Length)
        {
            field = suffix[(arrow + 2)..];
            suffix = suffix[..arrow];
        }

        int length = star + element.Length + suffix.Length;
        if (length == 0 || length > _context.Transaction.Store.Options.KeyBytesMax)
            return false;
        Span<byte> key = _context.Transaction.Scratch.Key(length)[..length];
        pattern[..star].CopyTo(key);
        element.CopyTo(key[star..]);
        suffix.CopyTo(key[(star + element.Length)..]);
        Entry entry = _context.Open(key);
        return field.IsEmpty
            ? entry.Type == EntryType.String && entry.TryGetString(out value)
            : entry.Type?.Visible() == EntryType.Hash && new Hash(_context, entry).TryGet(field, out value);
    }

    private void Store(Entry destination, ReadOnlySpan<byte> result)
    {
        long count = 0;
        destination.Delete();
        for (SpanReader values = new(result); values.Remaining > 0; count++)
            destination.FindOrCreate(EntryType.List).Insert(count, [], values.ReadBytes());
        _context.Reply.Integer(count);
    }
}
