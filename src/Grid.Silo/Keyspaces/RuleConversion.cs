namespace Grid.Silo.Keyspaces;

/// <summary>The stored phase of a conversion. Persisted: never reuse a value.</summary>
internal enum ConversionPhase
{
    /// <summary>The keyspace is frozen, and no key has moved.</summary>
    Preparing = 0,

    /// <summary>Keys are moving to the shards of the new rules.</summary>
    Moving = 1,

    /// <summary>The conversion is canceled, and keys are moving back to the shards of the old rules.</summary>
    Returning = 2,

    /// <summary>Every key is in its shard. The keyspace stays frozen until no silo accepts a move.</summary>
    Settling = 3,

    /// <summary>The keyspace is served again.</summary>
    Ended = 4,
}

/// <summary>A change of prefix rules that moves entries. Persisted: never reuse a field ID or change its meaning.</summary>
/// <remarks>The setters are for serializers. A change creates a new instance.</remarks>
[GenerateSerializer, Alias("Grid.RuleConversion")]
internal sealed record RuleConversion
{
    /// <summary>Counts the conversions of the cluster, from 1.</summary>
    [Id(0)] public long Number { get; set; }

    [Id(1)] public string Keyspace { get; set; } = "";

    /// <summary>The text of the new prefix rules.</summary>
    [Id(2)] public string Rules { get; set; } = "";

    [Id(3)] public ConversionPhase Phase { get; set; }

    /// <summary>The silo that runs the conversion. It keeps it for as long as it is active.</summary>
    [Id(4)] public string Silo { get; set; } = "";

    /// <summary>A random ID of the one run that may move keys, or an empty string if none may. It never leaves the silos.</summary>
    [Id(5)] public string Token { get; set; } = "";

    /// <summary>The reason why the keyspace keeps its old rules, or null if the conversion was not canceled.</summary>
    [Id(6)] public string? CancelReason { get; set; }

    /// <summary>The failure that ended the latest run, or null.</summary>
    [Id(7)] public string? Obstacle { get; set; }

    internal bool IsActive => Phase != ConversionPhase.Ended;

    /// <summary>Reverses a conversion that is preparing or moving, and revokes the token of its run.</summary>
    public RuleConversion Cancel(string reason) => this with
    {
        Phase = Phase == ConversionPhase.Preparing ? ConversionPhase.Ended : ConversionPhase.Returning,
        Token = "",
        CancelReason = reason,
        Obstacle = null,
    };

    /// <summary>Returns the name only, because a record would print its token.</summary>
    public override string ToString() => Keyspace;
}
