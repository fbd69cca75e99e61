namespace Grid.Client.Queries.Linq;

/// <summary>Creates the exception for a part of a query that cannot run at the shards.</summary>
internal static class Refusal
{
    private const string CauseKey = "Grid.Cause";

    /// <param name="part">The expression or operator.</param>
    /// <param name="reason">A clause that says why, and what to write instead.</param>
    public static NotSupportedException Of(object part, string reason) => new(
        $"The query cannot run at the shards because of '{part}': {reason}. To evaluate it in the client, on every result so far, call " +
        "AsAsyncEnumerable() first.")
    { Data = { [CauseKey] = $"'{part}': {reason}" } };

    /// <summary>Returns the part and the reason of a refusal, for a caller with another remedy, or null for another exception.</summary>
    public static string? CauseOf(NotSupportedException refusal) => refusal.Data[CauseKey] as string;
}
