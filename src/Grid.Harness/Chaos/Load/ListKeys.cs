using System.Globalization;
using Grid.Histories.Transactions;

namespace Grid.Harness.Chaos.Load;

/// <summary>
/// Generates transactions on a few contended lists. A list is retired after some appends, so that reads stay short. Half of the lists are
/// stored as strings of comma-terminated numbers, because only strings have direct reads.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ListKeys(string prefix)
{
    /// <summary>The number of lists in use at a time.</summary>
    public const int ActiveLists = 16;

    private const int AppendsPerList = 24;
    private const string StringSuffix = ":string";

    private readonly int[] _appends = new int[ActiveLists];

    /// <summary>Every key that has been used.</summary>
    public IEnumerable<string> All =>
        _appends.SelectMany((appends, slot) => Enumerable.Range(0, (appends / AppendsPerList) + 1).Select(generation => KeyOf(slot, generation)));

    /// <summary>Returns whether a list is stored as a string.</summary>
    public static bool IsString(string key) => key.EndsWith(StringSuffix, StringComparison.Ordinal);

    /// <summary>Returns the text that a step appends. It is the same for both representations.</summary>
    public static string TextOf(ListStep append) => string.Create(CultureInfo.InvariantCulture, $"{append.Element},");

    /// <summary>Gives a read its result, from a string or from the concatenated elements of a list.</summary>
    public static ListStep WithResult(ListStep read, string? text) => ListStep.Read(
        read.Key, [.. (text ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries).Select(static one => long.Parse(one, CultureInfo.InvariantCulture))]);

    /// <summary>Draws the steps of a transaction. A quarter of them only read.</summary>
    /// <param name="random">The caller's random numbers.</param>
    /// <param name="count">The number of steps.</param>
    /// <param name="appendsToStrings">Whether the caller can append to a string.</param>
    public ListStep[] Draw(Random random, int count, bool appendsToStrings)
    {
        bool isReadOnly = random.Next(4) == 0;
        return [.. Enumerable.Range(0, count).Select(_ =>
        {
            int slot = random.Next(ActiveLists);
            string key = KeyOf(slot, Volatile.Read(ref _appends[slot]) / AppendsPerList);
            return isReadOnly || random.Next(3) == 0 || (IsString(key) && !appendsToStrings)
                ? ListStep.Read(key)
                : ListStep.Append(key, Interlocked.Increment(ref _appends[slot]));
        })];
    }

    /// <summary>Draws a transaction that uses every active list, and therefore shards on all silos. It only reads the strings.</summary>
    /// <param name="first">The list to use first, which decides the transaction's home.</param>
    public ListStep[] DrawWide(int first) => [.. Enumerable.Range(first, ActiveLists).Select(position =>
    {
        int slot = position % ActiveLists;
        string key = KeyOf(slot, Volatile.Read(ref _appends[slot]) / AppendsPerList);
        return IsString(key) ? ListStep.Read(key) : ListStep.Append(key, Interlocked.Increment(ref _appends[slot]));
    })];

    private string KeyOf(int slot, int generation) =>
        string.Create(CultureInfo.InvariantCulture, $"{prefix}:{slot}.{generation}{(slot % 2 == 0 ? StringSuffix : "")}");
}
