namespace Grid.Tests.Scale;

/// <summary>The activities to which calls and CPU time are attributed.</summary>
internal static class Causes
{
    public const string Heartbeats = "heartbeats";
    public const string Reports = "reports";
    public const string Routing = "routing";
    public const string Rebalancer = "rebalancer";
    public const string Drain = "drain";
    public const string Suspension = "suspension";
    public const string DeathVotes = "death votes";
    public const string Membership = "membership";
    public const string Voters = "voters";
    public const string Copies = "copies";

    /// <summary>The test's own observations, which are not reported.</summary>
    public const string Test = "";
}
