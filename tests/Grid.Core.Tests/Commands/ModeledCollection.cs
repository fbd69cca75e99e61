using System.Globalization;
using System.Text;
using Grid.Commands;
using Grid.Commands.SortedSets;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;
using Items = System.Collections.Generic.List<(string Key, string Value)>;

namespace Grid.Core.Tests.Commands;

/// <summary>The expected items of one key, and random edits that move its size toward a target.</summary>
/// <remarks>Its strings follow a pattern that has a compact form, with rare exceptions that make the storage change that form.</remarks>
internal sealed class ModeledCollection(string key, EntryType type, Random random)
{
    private const int Patterns = 8;

    private static readonly int[] Targets = [0, 1, 8, 16, 40, 112, 130, 260, 520, 1100, 2500];
    private static readonly int[] ExceptionalLengths = [0, 1, 21, 52, 53, 253, 254, 255, 256, 749, 1003, 1004, 1005, 3000, 5120, 5121];
    private static readonly double[] ExceptionalScores =
        [0, -1, 127, 128, -129, 1L << 31, 1L << 55, -(1L << 55), long.MaxValue, 0.5, double.PositiveInfinity, double.NegativeInfinity];

    private static readonly Comparer<(string Key, string Value)> KeyOrder =
        Comparer<(string Key, string Value)>.Create(static (left, right) => string.CompareOrdinal(left.Key, right.Key));

    private int _target;
    private int _keyPattern;
    private int _valuePattern;
    private int _exceptionsPerThousand;

    public string Key => key;

    public EntryType Type => type;

    public Items Items { get; set; } = [];

    /// <summary>The total length of the items' keys and values.</summary>
    public long PayloadBytes => Items.Sum(static item => item.Key.Length + item.Value.Length);

    private int Count => type == EntryType.SortedSet ? Items.Count / 2 : Items.Count;

    /// <summary>Makes the same edits in a transaction and in a new list of <see cref="Items"/>.</summary>
    public void Edit(CommandContext context)
    {
        if (Count == _target || random.Next(40) == 0)
            _target = Targets[random.Next(Targets.Length)];
        if (Count == 0)
        {
            _keyPattern = random.Next(Patterns);
            _valuePattern = random.Next(Patterns);
            _exceptionsPerThousand = random.Next(3) * random.Next(10);
        }

        Items = [.. Items];
        Collection collection = context.Open(Bytes(key)).FindOrCreate(type);
        int edits = random.Next(3) == 0 ? 1 : random.Next(1, 10 + (_target / 4));
        for (; edits > 0 && (edits == 1 || Count != _target); edits--)
        {
            if (Count == 0 || random.Next(10) < (Count < _target ? 9 : 2))
                Put(context, collection);
            else
                Remove(context, collection);
        }

        if (random.Next(10) == 0)
            Verify(collection);
    }

    /// <summary>Reads all items in order, and searches for some.</summary>
    public void Verify(Collection? collection)
    {
        AssertSame(Items, Read(collection));
        for (int probes = 0; probes < 5 && Items.Count > 0; probes++)
        {
            int rank = random.Next(Items.Count);
            Item item = collection![rank];
            _ = collection[random.Next(Items.Count)];
            Assert.Equal(Items[rank], Texts(item));
            if (type == EntryType.List)
                continue;
            Find(collection, Items[rank].Key);
            Find(collection, Items[rank].Key + "\0");
            Find(collection, Items[rank].Key[..random.Next(Items[rank].Key.Length + 1)]);
        }
    }

    private static string ScoreText(double score) =>
        Encoding.Latin1.GetString(SortedSetLayout.WriteScore(new byte[SortedSetLayout.ScoreBytes], score));

    private void Put(CommandContext context, Collection collection)
    {
        bool replaces = Count > 0 && random.Next(6) == 0;
        int rank = replaces ? random.Next(Count) : random.Next(3) switch { 0 => 0, 1 => Count, _ => random.Next(Count) };
        if (type == EntryType.SortedSet)
        {
            PutMember(new SortedSet(collection, context), replaces ? Items[rank].Key[1..] : Text(_keyPattern));
            return;
        }

        string name = replaces ? Items[rank].Key : type == EntryType.List ? "" : Text(_keyPattern);
        string value = type == EntryType.Set ? "" : Text(_valuePattern);
        if (type != EntryType.List)
            replaces = Find(collection, name, out rank);
        if (replaces)
        {
            collection.Replace(rank, Bytes(value));
            Items[rank] = (name, value);
        }
        else
        {
            collection.Insert(rank, Bytes(name), Bytes(value));
            Items.Insert(rank, (name, value));
        }
    }

    private void PutMember(SortedSet set, string member)
    {
        double score = Score();
        int rank = Items.BinarySearch(("\0" + member, ""), KeyOrder);
        Assert.Equal(rank >= 0, set.Find(Bytes(member), out long found));
        if (rank < 0)
        {
            set.Add(found, Bytes(member), score);
        }
        else
        {
            double old = set.At(SortedSetOrder.Member, found).Score;
            Assert.Equal(Items[rank].Value, ScoreText(old));
            if (old == score)
                return;
            set.Update(found, Bytes(member), old, score);
            ForgetMember(member, Items[rank].Value);
        }

        (string Key, string Value)[] added = [("\0" + member, ScoreText(score)), ("\u0001" + ScoreText(score) + member, "")];
        foreach ((string Key, string Value) item in added)
            Items.Insert(~Items.BinarySearch(item, KeyOrder), item);
    }

    private void Remove(CommandContext context, Collection collection)
    {
        int count = Count > _target && random.Next(8) == 0 ? random.Next(1, Count - _target + 1) : 1;
        int rank = random.Next(3) switch { 0 => 0, 1 => Count - count, _ => random.Next(Count - count + 1) };
        if (type != EntryType.SortedSet)
        {
            collection.RemoveRange(rank, count);
            Items.RemoveRange(rank, count);
            return;
        }

        const int ScoreEnd = SortedSetLayout.ScorePrefixBytes;
        bool isByScore = random.Next(2) == 0;
        new SortedSet(collection, context).Remove(new MemberRange(isByScore ? SortedSetOrder.Score : SortedSetOrder.Member, rank, count));
        foreach ((string itemKey, string value) in Items.GetRange(rank + (isByScore ? Count : 0), count))
            ForgetMember(itemKey[(isByScore ? ScoreEnd : 1)..], isByScore ? itemKey[1..ScoreEnd] : value);
    }

    private void ForgetMember(string member, string score)
    {
        Items.RemoveAt(Items.BinarySearch(("\u0001" + score + member, ""), KeyOrder));
        Items.RemoveAt(Items.BinarySearch(("\0" + member, ""), KeyOrder));
    }

    private void Find(Collection collection, string name) => Find(collection, name, out _);

    private bool Find(Collection collection, string name, out int rank)
    {
        int index = Items.BinarySearch((name, ""), KeyOrder);
        rank = index >= 0 ? index : ~index;
        Assert.Equal(index >= 0, collection.Find(Bytes(name), out long found));
        Assert.Equal(rank, found);
        return index >= 0;
    }

    private bool IsException() => random.Next(1000) < _exceptionsPerThousand;

    private double Score() => IsException() ? ExceptionalScores[random.Next(ExceptionalScores.Length)] : _valuePattern switch
    {
        0 => 0,
        1 => random.Next(-100, 100),
        2 => random.NextInt64(-1L << 53, 1L << 53) >> random.Next(53),
        3 => random.NextDouble() - 0.5,
        _ => random.Next(100_000),
    };

    private string Text(int pattern)
    {
        if (IsException())
            return random.GetString("a1\0\u00f0\u00ff", ExceptionalLengths[random.Next(ExceptionalLengths.Length)]);
        return pattern switch
        {
            0 => $"user:{random.Next(100_000):D5}",
            1 => random.Next(4000).ToString(CultureInfo.InvariantCulture),
            2 => (random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(60)).ToString(CultureInfo.InvariantCulture),
            3 => random.GetString("0123456789-./:;", random.Next(random.Next(22))),
            4 => random.GetString("abc", random.Next(20)),
            5 => random.GetString("abcdefgh", 64),
            6 => random.GetString("1;\u00ef\u00f0\u00f1\u00ff", random.Next(5)),
            _ => new string('p', random.Next(2) * 252) + random.GetString("abcdefgh", random.Next(6)),
        };
    }
}
