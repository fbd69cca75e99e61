using Grid.Commands.SortedSets;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Storage.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;

namespace Grid.Core.Tests.Commands;

/// <summary>Compares the searches of a transaction, between its edits, with those of a sorted list.</summary>
public sealed class CollectionSearchTests : IDisposable
{
    private readonly CommandRig _rig = new();
    private readonly SortedList<string, string> _model = new(StringComparer.Ordinal);
    private readonly Random _random = new(1);

    public void Dispose() => _rig.Dispose();

    /// <summary>The keys end before, at and after <see cref="SearchKey.HeadBytes"/>, and have the lowest and highest bytes.</summary>
    [Theory]
    [InlineData(0, 0, 3)]
    [InlineData(0, 0, 9)]
    [InlineData(0, 7, 7)]
    [InlineData(25, 7, 7)]
    [InlineData(26, 7, 7)]
    [InlineData(27, 0, 9)]
    [InlineData(40, 0, 9)]
    public void A_search_has_the_result_of_the_model(int prefix, int minLength, int maxLength)
    {
        for (int call = 0; call < 150; call++)
        {
            int steps = _random.Next(1, 2 * PendingEdits.MaxEdits);
            Assert.Equal("", _rig.Run(context =>
            {
                Collection items = context.Open("key"u8).FindOrCreate(EntryType.Hash);
                for (int step = 0; step < steps; step++)
                    Step(items, new string('p', prefix) + _random.GetString("\0a\u00FF", _random.Next(minLength, maxLength + 1)));
                AssertSame([.. _model.Select(static pair => (pair.Key, pair.Value))], Read(items));
            }));
        }
    }

    [Theory]
    [InlineData(0, 0, 9)]
    [InlineData(0, 9, 9)]
    [InlineData(23, 9, 9)]
    [InlineData(27, 0, 9)]
    [InlineData(SearchBatch.MaxKeyBytes - 9, 0, 9)]
    public void A_batch_has_the_results_of_the_model(int prefix, int minLength, int maxLength)
    {
        string NewKey() => new string('p', prefix) + _random.GetString("\0ab\u00FF", _random.Next(minLength, maxLength + 1));
        string[] stored = [.. Enumerable.Range(0, 40_000).Select(_ => NewKey()).Distinct().Order(StringComparer.Ordinal)];
        _rig.Run(["HSET", "key", .. stored.SelectMany(static key => new[] { key, "value" })]);
        Assert.Equal("", _rig.Run(context =>
        {
            for (int count = 1; count <= SearchBatch.MaxKeys; count++)
            {
                SearchBatch batch = context.Open("key"u8).Find(EntryType.Hash)!.SearchAhead()!;
                string[] keys = [.. Enumerable.Range(0, count).Select(i => i % 2 == 0 ? stored[_random.Next(stored.Length)] : NewKey())];
                foreach ((int position, string key) in keys.Index())
                    batch.Add(position, Bytes(key));
                batch.Run();
                foreach (string key in keys)
                {
                    int expected = Array.BinarySearch(stored, key, StringComparer.Ordinal);
                    Assert.True(batch.TryTake(Bytes(key), out _, out long before, out int index, out bool isFound));
                    Assert.Equal(expected, isFound ? before + index : ~(before + index));
                }
            }
        }));
    }

    /// <summary>Separators between keys with a long common prefix are blobs, which a batch can't compare.</summary>
    [Theory]
    [InlineData(3000)]
    [InlineData(3085)]
    [InlineData(3170)]
    public void A_short_key_is_found_below_long_separators(int kept)
    {
        static string[] Numbered(string prefix, int count) => [.. Enumerable.Range(1000, count).Select(number => $"{prefix}{number}")];
        string[] low = Numbered("a", 500);
        string[] middle = Numbered(new string('b', 2 * Cell.MaxKeyBytes), 4000);
        string[] high = Numbered("c", 500);
        _rig.Run(["HSET", "key", .. low.Concat(middle).Concat(Numbered("d", 500)).SelectMany(static key => new[] { key, "value" })]);

        // The leaf after the last long separator loses its blobs, and is then split.
        _rig.Run(["HDEL", "key", .. middle[kept..]]);
        _rig.Run(["HSET", "key", .. high.SelectMany(static key => new[] { key, "value" })]);
        string[] keys = [.. low, .. middle[..kept], .. high];
        Assert.Equal("", _rig.Run(context =>
        {
            Collection items = context.Open("key"u8).Find(EntryType.Hash)!;
            foreach ((int expected, string key) in keys.Index())
            {
                SearchBatch batch = items.SearchAhead()!;
                batch.Add(0, Bytes(key));
                batch.Run();
                Assert.True(items.Find(Bytes(key), out long rank));
                Assert.Equal(expected, rank);
            }
        }));
    }

    [Fact]
    public void The_results_of_a_batch_are_not_used_after_the_draft_has_changed()
    {
        _rig.Run(["HSET", "key", .. Enumerable.Range(1000, 2000).SelectMany(static field => new[] { $"{field}", "value" })]);
        Assert.Equal("", _rig.Run(context =>
        {
            Collection items = context.Open("key"u8).Find(EntryType.Hash)!;
            SearchBatch batch = items.SearchAhead()!;
            batch.Add(0, "2000"u8);
            batch.Run();
            items.RemoveRange(0, 10);
            Assert.Equal("1010"u8, items[0].Key);
            Assert.True(items.Find("2000"u8, out long rank));
            Assert.Equal(990, rank);
        }));
    }

    [Fact]
    public void Giving_members_new_scores_copies_no_node()
    {
        _rig.Run(["ZADD", "key", .. Enumerable.Range(0, 2000).SelectMany(static score => new[] { $"{score}", $"member {score}" })]);
        long before = _rig.Store.Nodes.Bytes;
        Assert.Equal("", _rig.Run(context =>
        {
            SortedSet set = SortedSet.Open(context, "key"u8);
            for (int score = 0; score < 2000; score += 100)
            {
                byte[] member = Bytes($"member {score}");
                Assert.True(set.Find(member, out long rank));
                Assert.Equal(score, set.ScoreAt(rank));
                set.Update(rank, member, score, 3000 - score);
            }

            Assert.Equal(before, _rig.Store.Nodes.Bytes);
            Assert.Equal(2900, set.ScoreOf("member 100"u8));
        }));
    }

    [Fact]
    public void An_item_that_was_read_after_an_edit_stays_valid_during_other_reads()
    {
        _rig.Run(["HSET", "key", .. Enumerable.Range(1000, 2000).SelectMany(static field => new[] { $"{field}", $"{field * 7}" })]);
        Assert.Equal("", _rig.Run(context =>
        {
            Collection items = context.Open("key"u8).Find(EntryType.Hash)!;
            items.RemoveRange(0, 1);
            Assert.True(items.TryGet("2000"u8, out ReadOnlySpan<byte> value));
            Assert.Equal("7007"u8, items[0].Value);
            Assert.Equal("14000"u8, value);
        }));
    }

    private void Step(Collection items, string key)
    {
        // Half of the keys exist, and some of those are near the start, where edits meet.
        if (_model.Count > 0 && _random.Next(2) == 0)
            key = _model.GetKeyAtIndex(_random.Next(_random.Next(2) == 0 ? Math.Min(_model.Count, 8) : _model.Count));
        bool isFound = items.Find(Bytes(key), out long rank);
        int index = (int)rank;
        Assert.Equal(_model.ContainsKey(key), isFound);
        Assert.True(index == 0 || string.CompareOrdinal(_model.GetKeyAtIndex(index - 1), key) < 0);
        Assert.True(index == _model.Count || string.CompareOrdinal(_model.GetKeyAtIndex(index), key) >= 0);
        string value = $"v{_random.Next(1000)}";
        if (!isFound)
        {
            items.Insert(rank, Bytes(key), Bytes(value));
            _model[key] = value;
        }
        else if (_random.Next(4) == 0)
        {
            Assert.Equal((key, _model[key]), Texts(items[rank]));
        }
        else if (_random.Next(4) > 0)
        {
            items.Replace(rank, Bytes(value));
            _model[key] = value;
        }
        else
        {
            int count = _random.Next(1, Math.Min(_model.Count - index, 3) + 1);
            items.RemoveRange(rank, count);
            for (; count > 0; count--)
                _model.RemoveAt(index);
        }
    }
}
