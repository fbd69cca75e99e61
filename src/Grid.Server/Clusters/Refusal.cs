namespace Grid.Server.Clusters;

/// <summary>Ends a command whose action is known to lose data or stop writes.</summary>
internal static class Refusal
{
    public const string ForceDescription = "Continue even if this is known to lose data or stop writes.";

    /// <summary>Throws unless the result of a check is null.</summary>
    /// <param name="harm">The result of the check.</param>
    /// <param name="advice">A sentence about <c>--force</c>.</param>
    /// <exception cref="CommandException">The check has found a harm.</exception>
    public static void ThrowIf(string? harm, string advice = "To continue anyway, add --force.")
    {
        if (harm is not null)
            throw new CommandException(ExitCode.No, $"refused: {harm}. {advice}");
    }
}
