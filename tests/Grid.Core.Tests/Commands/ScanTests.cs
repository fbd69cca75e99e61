using System.Text;
using Grid.Commands.Scans;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Checks the guarantees of scans while the collection changes and bookmarks are lost.</summary>
public sealed class ScanTests : IDisposable
{
    private const int Size = 1000;

    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("SSCAN", "SADD", "SREM")]
    [InlineData("HSCAN", "HSET", "HDEL")]
    [InlineData("ZSCAN", "ZADD", "ZREM")]
    public void A_scan_returns_each_lasting_element_once_while_others_come_and_go(string scan, string add, string remove)
    {
        Random random = new(1);
        HashSet<string> lasting = [.. Enumerable.Range(0, Size).Select(Name)];
        foreach (string name in lasting)
            Add(name);
        List<string> returned = Scan(scan, page =>
        {
            // Removing the page, and often the element after it, is the hardest case for a cursor.
            Assert.InRange(page.Length, 0, 128);
            foreach (string name in page)
                _rig.Run(remove, "c", name);
            int next = page.Length == 0 ? 0 : int.Parse(page[^1][^4..]) + 1;
            foreach (string name in new[] { Name(next + random.Next(2)), Name(random.Next(Size)) })
            {
                _rig.Run(remove, "c", name);
                lasting.Remove(name);
            }

            Add("a" + Name(random.Next(Size)));
        });
        Assert.Superset(lasting, returned.ToHashSet());
        Assert.Distinct(returned);

        void Add(string name) => _rig.Run(add switch { "SADD" => [add, "c", name], "HSET" => [add, "c", name, "0"], _ => [add, "c", "0", name] });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_scan_that_loses_its_bookmark_continues_or_restarts_but_skips_nothing(bool ranksShift)
    {
        string[] names = [.. Enumerable.Range(0, Size).Select(Name)];
        _rig.Run(["SADD", "c", .. names]);
        int pages = 0;
        List<string> returned = Scan("SSCAN", page =>
        {
            if (++pages != 5)
                return;
            _rig.Run(context => Flood(context.Transaction));
            if (ranksShift)
                _rig.Run("SREM", "c", page[0]);
        });
        Assert.Equal(names, returned.Distinct());
        Assert.Equal(ranksShift ? Size + 49 : Size, returned.Count);
    }

    [Fact]
    public void The_cursors_of_a_huge_collection_fit_in_a_double_and_outlast_their_bookmarks()
    {
        const int Members = 2_150_000, PerCall = 215_000;
        for (int first = 0; first < Members; first += PerCall)
            _rig.Run(context => Fill(context.Open("c"u8).FindOrCreate(EntryType.Set), first, PerCall));
        (long cursor, int pages) = (0, 0);
        do
        {
            // The pattern keeps the replies small. A scan that started again would need more pages.
            cursor = long.Parse(Reply.Parse(_rig.Run("SSCAN", "c", $"{cursor}", "COUNT", "99999", "MATCH", "")).Items![0].Text!);
            Assert.InRange(cursor, 0, (1L << 53) - 1);
            Assert.InRange(++pages, 1, 22);
            _rig.Run(context => Flood(context.Transaction));
        }
        while (cursor != 0);
        Assert.Equal(22, pages);

        // A page that its size ends can end at any rank. Only its bookmark continues it.
        Assert.Equal($":{Members - 1}\r\n:0\r\n", _rig.Run(context =>
        {
            Entry entry = context.Open("c"u8);
            Collection items = entry.Find(EntryType.Set)!;
            cursor = ScanCursor.Save(context.Transaction, entry, items, Members - 1);
            context.Reply.Integer(ScanCursor.Resume(context.Transaction, entry, items, Members, cursor));
            Flood(context.Transaction);
            context.Reply.Integer(ScanCursor.Resume(context.Transaction, entry, items, Members, cursor));
        }));
        Assert.InRange(cursor, 1, (1L << 53) - 1);

        static void Fill(Collection items, int first, int count)
        {
            for (int i = first; i < first + count; i++)
                items.Insert(i, [(byte)(i >> 16), (byte)(i >> 8), (byte)i], []);
        }
    }

    [Fact]
    public void A_page_that_is_evaluated_again_continues_at_the_same_element()
    {
        _rig.Run(["SADD", "c", .. Enumerable.Range(1, Size).Select(Name)]);
        string cursor = Reply.Parse(_rig.Run("SSCAN", "c", "0")).Items![0].Text!;
        _rig.Run("SADD", "c", Name(0));
        string first = _rig.Run("SSCAN", "c", cursor);
        Assert.Equal(first, _rig.Run("SSCAN", "c", cursor));
    }

    [Fact]
    public void Finished_scans_do_not_evict_a_bookmark_that_two_scans_share()
    {
        ScanBookmarks bookmarks = new(_rig.Store);
        bookmarks.Add(1, 1, "b"u8);
        bookmarks.Add(1, 1, "a"u8);
        for (int cursor = 1; cursor < 3 * ScanBookmarks.GenerationEntries; cursor++)
        {
            bookmarks.Add(2, cursor, "key"u8);
            bookmarks.TryTake(2, cursor, out _);
        }

        Assert.Equal([[97], [97], null], Enumerable.Range(0, 3).Select(_ => bookmarks.TryTake(1, 1, out byte[]? key) ? key : null));
    }

    [Fact]
    public void A_page_of_large_values_is_shorter_than_its_count()
    {
        for (int i = 0; i < 3; i++)
            _rig.Run("HSET", "c", Name(i), new string('v', 3 << 20));
        Assert.StartsWith("*2\r\n:1\r\n*4\r\n", _rig.Run("GRID.ITEMS", "c", "hash", "100"), StringComparison.Ordinal);
        Assert.Equal([Name(0), Name(1), Name(2)], Scan("HSCAN", static page => Assert.InRange(page.Length, 1, 2)));
    }

    [Fact]
    public void Paging_by_key_distinguishes_the_start_from_the_empty_member()
    {
        _rig.Run("ZADD", "c", "2", "", "1.5", "a");
        Assert.Equal("[1 [ 2]]", Reply.Parse(_rig.Run("GRID.ITEMS", "c", "zset", "1")).ToPlainText());
        Assert.Equal("[0 [a 1.5]]", Reply.Parse(_rig.Run("GRID.ITEMS", "c", "zset", "1", "")).ToPlainText());
        Assert.StartsWith("-WRONGTYPE", _rig.Run("GRID.ITEMS", "c", "set", "1"), StringComparison.Ordinal);
    }

    [Fact]
    public void Keys_are_paged_and_filtered_by_pattern_type_and_expiry()
    {
        for (int i = 0; i < 300; i++)
            _rig.Run(i % 2 == 0 ? "SET" : "SADD", $"k{i}", "v");
        _rig.Run("PEXPIRE", "k11", "1");
        _rig.NowMs++;
        (List<string> keys, string start, int pages) = ([], new string('\0', 8), 0);
        for (string cursor = start; pages == 0 || cursor != start; pages++)
        {
            Reply[] page = Reply.Parse(_rig.Run("GRID.KEYS", cursor, "50", "k1?", "SET")).Items!;
            cursor = page[0].Text!;
            keys.AddRange(page[1].Texts);
        }

        Assert.Equal(["k13", "k15", "k17", "k19"], keys.Order());
        Assert.InRange(pages, 6, 300);
    }

    [Theory]
    [InlineData("*", "", true)]
    [InlineData("", "a", false)]
    [InlineData("h?llo", "hello", true)]
    [InlineData("h*l*o", "heollolo", true)]
    [InlineData("h*l*o", "heollol", false)]
    [InlineData("[^a-c]x", "dx", true)]
    [InlineData("[c-a]x", "bx", true)]
    [InlineData("[\\]]", "]", true)]
    [InlineData("[ab", "b", true)]
    [InlineData("a\\*", "ab", false)]
    [InlineData("a\\?", "a?", true)]
    [InlineData("a\\", "a\\", true)]
    public void A_glob_pattern_matches_the_whole_text(string pattern, string text, bool isMatch) =>
        Assert.Equal(isMatch, Glob.IsMatch(Encoding.ASCII.GetBytes(pattern), Encoding.ASCII.GetBytes(text)));

    [Fact]
    public void Glob_matching_does_not_backtrack_exponentially_and_stops_at_its_limit()
    {
        byte[] text = Encoding.ASCII.GetBytes(new string('a', 1000));
        Assert.False(Glob.IsMatch(Encoding.ASCII.GetBytes(string.Concat(Enumerable.Repeat("a*", 100)) + "b"), text, long.MaxValue, out long steps));
        Assert.InRange(steps, 1000, 2000);
        Assert.False(Glob.IsMatch([(byte)'*', .. text[..500]], text, maxSteps: 10_000, out steps));
        Assert.Equal(10_001, steps);
    }

    /// <summary>Returns a name with a common prefix that is too long for a cursor.</summary>
    private static string Name(int number) => $"a-long-common-prefix:{number:D4}";

    private static void Flood(Transaction transaction)
    {
        for (int cursor = 1; cursor <= 2 * ScanBookmarks.GenerationEntries; cursor++)
        {
            transaction.Bookmarks.Add(0, cursor, "key"u8);
            transaction.UsedBookmarks.Add(0, cursor, "key"u8);
        }
    }

    private List<string> Scan(string command, Action<string[]> afterPage)
    {
        (List<string> returned, long cursor) = ([], 0);
        do
        {
            Reply[] reply = Reply.Parse(_rig.Run(command, "c", $"{cursor}")).Items!;
            string[] page = [.. reply[1].Texts.Where((_, i) => command == "SSCAN" || i % 2 == 0)];
            cursor = long.Parse(reply[0].Text!);
            returned.AddRange(page);
            Assert.InRange(returned.Count, 0, 3 * Size);
            afterPage(page);
        }
        while (cursor != 0);
        return returned;
    }
}
