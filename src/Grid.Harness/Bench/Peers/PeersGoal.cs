using System.Globalization;

namespace Grid.Harness.Bench.Peers;

/// <summary>A threshold behind the JSON fields <c>goal</c> and <c>reached</c>, which exist only for scripts written for version 0.1.0.</summary>
/// <param name="Amount">The minimum if a higher figure is better, otherwise the maximum.</param>
/// <param name="OfBest">Whether the amount is a ratio to the best peer, rather than an absolute figure.</param>
internal sealed record PeersGoal(double Amount, bool OfBest = true)
{
    /// <summary>Returns a row's threshold, or null if it has none.</summary>
    public static PeersGoal? Of(PeersRow row) => row.Name switch
    {
        "get" or "get-many" => new(3),
        "set" => new(2.5),
        "set-many" or "set-many-random" => new(2),
        "get-one" => new(1.3),
        "idle" or "idle-three" => new(10, OfBest: false),
        "replicated" or "replicated-many" or "persisted" or "persisted-many" => new(5),
        "replicated-one" => new(200, OfBest: false),
        "replicated-disk" => new(0.9),
        _ => null,
    };

    public string Describe(PeersRow row) =>
        string.Create(CultureInfo.InvariantCulture, $"{(row.MoreIsBetter ? "at least" : "at most")} {Amount:0.##} {(OfBest ? "times" : row.Unit)}");

    /// <summary>Returns whether Grid meets the threshold, or null if the figure to compare is missing.</summary>
    public bool? IsReached(PeersRow row, double? value, double? ratio) =>
        (OfBest ? ratio : value) is { } amount ? row.MoreIsBetter ? amount >= Amount : amount <= Amount : null;
}
