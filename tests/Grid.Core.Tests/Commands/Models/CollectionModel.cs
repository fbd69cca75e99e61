using System.Collections;
using System.Text;
using Xunit;

namespace Grid.Core.Tests.Commands.Models;

/// <summary>A plain in-memory model of two collections, <c>a</c> and <c>b</c>, that runs random commands and checks their replies in RESP2.</summary>
/// <param name="random">The source of all choices.</param>
/// <param name="members">The number of distinct members.</param>
/// <param name="batchSize">The number of commands in a call. All but the first of them read the call's uncommitted writes.</param>
internal abstract class CollectionModel(Random random, int members, int batchSize) : IDisposable
{
    private readonly CommandRig _rig = new() { IsResp3 = false };
    private readonly List<(string[] Command, string Expected)> _pending = [];

    public HashSet<string> CommandsUsed { get; } = [];

    public HashSet<string> EncodingsSeen { get; } = [];

    protected Random Random => random;

    protected int Members => members;

    public void Run(int steps)
    {
        for (int step = 0; step < steps; step++)
        {
            (string key, string other) = (Pick("a", "b"), Pick("a", "b"));
            if (step % 10 == 0)
                Grow(key);
            Step(key, other);
            if (step % 25 == 0 && Ask("OBJECT", "ENCODING", key).Text is { } encoding)
                EncodingsSeen.Add(encoding);
        }

        Verify("a");
        Verify("b");
        Flush();
    }

    public void Dispose() => _rig.Dispose();

    /// <summary>Adds elements if the collection has few.</summary>
    protected abstract void Grow(string key);

    protected abstract void Step(string key, string other);

    /// <summary>Checks the whole contents.</summary>
    protected abstract void Verify(string key);

    /// <summary>Returns the elements between two inclusive indexes, which count from the end if they are negative.</summary>
    protected static List<T> Slice<T>(IReadOnlyCollection<T> items, int start, int stop) =>
        [.. items.Where((_, i) => i >= (start < 0 ? items.Count + start : start) && i <= (stop < 0 ? items.Count + stop : stop))];

    protected string Member() => $"m{random.Next(members)}";

    protected string[] SomeMembers(int count = 3) => [.. Enumerable.Range(0, 1 + random.Next(count)).Select(_ => Member())];

    protected int Index() => random.Next(2) == 0 ? random.Next(-3, 4) : random.Next(-members, members);

    protected T Pick<T>(params ReadOnlySpan<T> choices) => choices[random.Next(choices.Length)];

    /// <summary>Runs a command, now or with the next batch, and checks its reply. Sequences in the command are flattened.</summary>
    protected void Expect(object? expected, params object[] command)
    {
        _pending.Add((Words(command), Show(expected)));
        if (_pending.Count == batchSize)
            Flush();
    }

    protected Reply Ask(params object[] command)
    {
        Flush();
        return Reply.Parse(_rig.Run(Words(command)));
    }

    /// <summary>Checks random choices: distinct ones for a positive count, and exactly that many for a negative one.</summary>
    protected static void CheckChoices(string[] chosen, int count, IReadOnlyCollection<string> all)
    {
        Assert.Subset(all.ToHashSet(), chosen.ToHashSet());
        Assert.Equal(all.Count == 0 ? 0 : count < 0 ? -count : Math.Min(count, all.Count), count < 0 ? chosen.Length : chosen.Distinct().Count());
    }

    /// <summary>Checks that both ways of paging return exactly the expected values.</summary>
    protected void CheckPages(string scan, string type, string key, int width, IEnumerable<object> expected)
    {
        List<string> scanned = [], paged = [];
        string cursor = "0";
        do
        {
            Reply[] page = Ask(scan, key, cursor, "COUNT", 40).Items!;
            cursor = page[0].Text!;
            scanned.AddRange(page[1].Texts);
        }
        while (cursor != "0");
        for (bool hasMore = true; hasMore;)
        {
            Reply[] page = Ask("GRID.ITEMS", key, type, 40, paged.TakeLast(width).Take(1)).Items!;
            hasMore = page[0].Text == "1";
            paged.AddRange(page[1].Texts);
        }

        Assert.Equal((Show(expected), Show(expected)), (Show(scanned), Show(paged)));
    }

    private static string Show(object? value) => value switch
    {
        null => "nil",
        bool condition => condition ? "1" : "0",
        IEnumerable items and not string => $"[{string.Join(' ', items.Cast<object?>().Select(Show))}]",
        _ => value.ToString()!,
    };

    private static IEnumerable<string> Flatten(object word) =>
        word is IEnumerable items and not string ? items.Cast<object>().SelectMany(Flatten) : [Show(word)];

    private string[] Words(object[] command)
    {
        CommandsUsed.Add((string)command[0]);
        return [.. Flatten(command)];
    }

    private void Flush()
    {
        if (_pending.Count == 0)
            return;
        IEnumerable<string> nested = _pending
            .SelectMany(static step => new[] { "default", Encoding.Latin1.GetString(CommandRig.Encode(step.Command)) });
        Reply[] replies = Reply.Parse(_rig.Run(["GRID.BATCH", "MULTI", "0", .. nested])).Items!;
        Assert.Equal(_pending.Count, replies.Length);
        foreach (((string[] command, string expected), Reply reply) in _pending.Zip(replies))
        {
            if ((reply.IsError ? "error" : reply.ToPlainText()) != expected)
                Assert.Fail($"{string.Join(' ', command)}\nmodel:  {expected}\nengine: {reply.ToPlainText()}");
        }

        _pending.Clear();
    }
}
