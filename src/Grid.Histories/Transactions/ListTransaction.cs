using System.Globalization;

namespace Grid.Histories.Transactions;

/// <summary>One step of a transaction: an append to a list, or a read of a whole list.</summary>
public readonly record struct ListStep
{
    private const int MaxShownElements = 6;

    private ListStep(string key, long? element, IReadOnlyList<long>? elements) => (Key, Element, Elements) = (key, element, elements);

    /// <summary>The list's key.</summary>
    public string Key { get; }

    /// <summary>The appended element, or null for a read.</summary>
    public long? Element { get; }

    /// <summary>The result of a read, or null for an append or a read without a result.</summary>
    public IReadOnlyList<long>? Elements { get; }

    /// <summary>Creates an append. No other step may append the same element to the same list.</summary>
    public static ListStep Append(string key, long element) => new(key, element, null);

    /// <summary>Creates a read. A missing key is an empty list.</summary>
    public static ListStep Read(string key, IReadOnlyList<long>? elements = null) => new(key, null, elements);

    /// <inheritdoc/>
    public override string ToString() => Element is { } element
        ? string.Create(CultureInfo.InvariantCulture, $"append {Key} {element}")
        : $"read {Key} {(Elements is null ? "?" : Format(Elements))}";

    /// <summary>Formats the end of a list.</summary>
    internal static string Format(IReadOnlyList<long> elements) =>
        $"[{(elements.Count > MaxShownElements ? "... " : "")}{string.Join(' ', elements.TakeLast(MaxShownElements))}]";
}

/// <summary>A transaction on lists that only grow, as its client observed it.</summary>
/// <param name="Name">Identifies the transaction in a counterexample.</param>
/// <param name="CallUs">The call time, in microseconds.</param>
/// <param name="ReturnUs">The return time on the same clock. It counts only if the transaction succeeded.</param>
/// <param name="Outcome"><see cref="HistoryOutcome.Done"/>, <see cref="HistoryOutcome.Refused"/> or <see cref="HistoryOutcome.Unknown"/>.</param>
/// <param name="Steps">The steps, in order. The reads count only if the transaction succeeded.</param>
public sealed record ListTransaction(string Name, long CallUs, long ReturnUs, HistoryOutcome Outcome, IReadOnlyList<ListStep> Steps)
{
    /// <inheritdoc/>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture, $"{Name}, {CallUs} to {ReturnUs} us, {HistoryText.NameOf(Outcome)}: {string.Join(", ", Steps)}");
}
