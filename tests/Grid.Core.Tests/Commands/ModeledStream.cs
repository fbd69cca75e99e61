using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;
using Items = System.Collections.Generic.List<(string Key, string Value)>;
using StreamId = Grid.Formats.Collections.StreamId;

namespace Grid.Core.Tests.Commands;

/// <summary>The expected items of a stream, and random edits: mostly those that commands make, but also ones with arbitrary bytes.</summary>
internal sealed class ModeledStream(string key, Random random)
{
    private static readonly int[] Targets = [1, 10, 60, 300, 1500];
    private static readonly int[] Lengths = [0, 1, 15, 16, 20, 21, 116, 117, 127, 128, 1100, 4200, 8180, 9000, 40_000];
    private static readonly ulong[] Limits = [1, 128, 16 << 8, 16 << 16, 32 << 24, 48UL << 32, ulong.MaxValue];
    private static readonly Comparer<(string Key, string Value)> KeyOrder =
        Comparer<(string Key, string Value)>.Create(static (left, right) => string.CompareOrdinal(left.Key, right.Key));

    private StreamId _lastId = new(1_700_000_000_000, 0);
    private int _target = 300;
    private int _firstNameList;
    private int _nameLists = 1;

    public string Key => key;

    public Items Items { get; set; } = [];

    /// <summary>Returns a number near a size at which its stored form changes.</summary>
    public static ulong NumberNearLimit(Random random) => Limits[random.Next(Limits.Length)] + (ulong)random.Next(-2, 2);

    /// <summary>Returns the key of an entry, or rarely one that is cut short, too long or of another section.</summary>
    public static string KeyNear(StreamId id, Random random)
    {
        string entry = EntryKey(id);
        return random.Next(8) switch
        {
            0 => entry[..random.Next(entry.Length)],
            1 => entry + Noise(random, random.Next(1, 3)),
            2 => (char)random.Next(8) + entry[1..],
            _ => entry,
        };
    }

    /// <summary>Makes the same edits in a transaction and in a new list of <see cref="Items"/>.</summary>
    public void Edit(Collection stream)
    {
        if (random.Next(25) == 0)
        {
            _target = Targets[random.Next(Targets.Length)];
            _firstNameList += random.Next(40);
            _nameLists = random.Next(3) == 0 ? random.Next(1, 50) : 1;
        }

        Items = [.. Items];
        if (Items.Count == 0)
            Put(stream, "\0", Noise(random, StreamHeader.Size));
        for (int edits = random.Next(1, 80); edits > 0; edits--)
        {
            int kind = random.Next(100);
            int rank = random.Next(Items.Count);
            if (kind < 2)
                Put(stream, KeyNear(new StreamId(_lastId.Milliseconds - NumberNearLimit(random), NumberNearLimit(random)), random), Value());
            else if (kind < 8)
                Put(stream, Items[rank].Key, Value());
            else if (kind < 12)
                Put(stream, (char)StreamSection.Pending + EntryKey(_lastId), Noise(random, 20));
            else if (kind < 18 && Items.Count > 1)
                Remove(stream, rank, 1);
            else
                Put(stream, NextKey(), Value());
        }

        if (Items.Count > _target)
            Remove(stream, 1, Items.Count - _target);
        if (random.Next(10) == 0)
            Verify(stream);
    }

    /// <summary>Reads all items in order, and searches for some.</summary>
    public void Verify(Collection? stream)
    {
        AssertSame(Items, Read(stream));
        for (int probes = 0; probes < 10 && stream is not null; probes++)
        {
            string stored = Items[random.Next(Items.Count)].Key;
            foreach (string probe in (string[])[stored, stored + "\0", stored[..random.Next(stored.Length + 1)], KeyNear(_lastId, random)])
            {
                int expected = Items.BinarySearch((probe, ""), KeyOrder);
                Assert.Equal(expected, stream.Find(Bytes(probe), out long rank) ? rank : ~rank);
            }
        }
    }

    private static string EntryKey(StreamId id) => Encoding.Latin1.GetString(StreamLayout.EntryKey(id, new byte[StreamLayout.EntryKeyLength]));

    private static string Noise(Random random, int length) => random.GetString("\0\u0001\u007F\u0080\u00DE\u00DF\u00E0\u00FF", length);

    private static string WithLength(string text) => text.Length switch
    {
        < 1 << 7 => $"{(char)text.Length}{text}",
        < 1 << 14 => $"{(char)(0x80 | (text.Length & 0x7F))}{(char)(text.Length >> 7)}{text}",
        _ => $"{(char)(0x80 | (text.Length & 0x7F))}{(char)(0x80 | ((text.Length >> 7) & 0x7F))}{(char)(text.Length >> 14)}{text}",
    };

    private string NextKey()
    {
        ulong step = random.Next(300) == 0 ? 1UL << random.Next(40) : (ulong)random.Next(3);
        _lastId = step == 0 ? new StreamId(_lastId.Value + (uint)random.Next(1, 100)) : new StreamId(_lastId.Milliseconds + step, 0);
        return EntryKey(_lastId);
    }

    private string Value()
    {
        int kind = random.Next(100);
        if (kind < 3)
            return Noise(random, random.Next(3) == 0 ? Lengths[random.Next(Lengths.Length)] : random.Next(6));

        // The first name has a length that is not in its shortest form.
        if (kind == 3)
            return "\u0081\0a\u00011";
        int list = _firstNameList + random.Next(_nameLists);
        return string.Concat(Enumerable.Range(0, 1 + (list % 3)).Select(field => WithLength(Name(list, field)) + WithLength(Text())));
    }

    private static string Name(int list, int field) =>
        list % 5 == 4 && field == 0 ? new string('n', ((int[])[0, 15, 16, 127, 128, 223, 255, 1500])[list / 5 % 8]) : $"f{list}.{field}";

    private string Text() => random.Next(100) switch
    {
        0 => new string('x', Lengths[random.Next(Lengths.Length)]),
        < 60 => random.GetString("0123456789-.:;/", random.Next(23)),
        _ => random.GetString("09,<a\0", random.Next(5)),
    };

    private void Put(Collection stream, string itemKey, string value)
    {
        int rank = Items.BinarySearch((itemKey, ""), KeyOrder);
        if (rank >= 0)
        {
            stream.Replace(rank, Bytes(value));
            Items[rank] = (itemKey, value);
            return;
        }

        stream.Insert(~rank, Bytes(itemKey), Bytes(value));
        Items.Insert(~rank, (itemKey, value));
    }

    private void Remove(Collection stream, int rank, int count)
    {
        stream.RemoveRange(rank, count);
        Items.RemoveRange(rank, count);
    }
}
