namespace Grid.Cluster.Tests.Embedding.Table;

internal enum GridForm
{
    HostBuilder,
    SiloBuilder,
    Separate,
}

internal enum ContainerKind
{
    Default,
    Autofac,
    Windsor,
}

/// <summary>What an application does before its silo's turn. A migration must end before the silo starts.</summary>
internal enum EarlyCall
{
    None,
    BeforeRun,
    InOnlyService,
    InOneOfSeveralServices,
    InStartupTask,
    BackgroundCallThenMigration,
    BackgroundCallThenSlowMigration,
    MigrationWithEntityCache,
    OnlyMigrationWithEntityCache,
    KeyRingThenMigration,
    HybridCacheThenMigration,
    FailedCallThenMigration,
    BackgroundCallOfMigratingService,
    AwaitedCallOfEarlierService,
    OnlyMigrationThatJoins,
}

/// <summary>One way to host a silo. These files use only public types, so that earlier releases can compile them too.</summary>
internal sealed record HostingRow(GridForm Form, bool HasOwnClustering, ContainerKind Container, EarlyCall Call)
{
    public static HostingRow[] All { get; } =
    [
        .. from call in Enum.GetValues<EarlyCall>()
           from form in Enum.GetValues<GridForm>()
           from hasOwnClustering in (bool[])[false, true]
           from container in Enum.GetValues<ContainerKind>()
           where container != ContainerKind.Windsor || form == GridForm.Separate
           select new HostingRow(form, hasOwnClustering, container, call),
    ];

    /// <summary>
    /// The value of <c>Silo:StartMode</c>, which only the rows need that contradict another one. Grid cannot tell the two programs of such
    /// a pair apart, and each works with only one of 0.6.0 and 0.7.0.
    /// </summary>
    public string? Declaration => Call switch
    {
        // Contradicts BeforeRun.
        EarlyCall.FailedCallThenMigration => "Host",

        // Contradicts InOnlyService.
        EarlyCall.BackgroundCallOfMigratingService => "Host",

        // Contradicts BackgroundCallThenSlowMigration.
        EarlyCall.AwaitedCallOfEarlierService when Form != GridForm.Separate => "FirstCall",

        // Contradicts OnlyMigrationWithEntityCache.
        EarlyCall.OnlyMigrationThatJoins => "FirstCall",

        // No release passes these. In 0.7.0, every call starts a separate silo at once.
        _ when HasBackgroundCall && Form == GridForm.Separate => "Host",
        _ => null,
    };

    /// <summary>With Autofac and the embedded store, the silo of 0.6.0 hangs.</summary>
    public bool WorksWith060 => Form != GridForm.Separate && !NeedsEarlyStart
        && (HasOwnClustering || Container != ContainerKind.Autofac || Call == EarlyCall.OnlyMigrationWithEntityCache);

    public bool WorksWith070 => NeedsEarlyStart || Call is EarlyCall.None or EarlyCall.InStartupTask
        || (Call == EarlyCall.BackgroundCallThenMigration && Form != GridForm.Separate);

    private bool HasBackgroundCall => Call is EarlyCall.BackgroundCallThenMigration or EarlyCall.BackgroundCallThenSlowMigration;

    private bool NeedsEarlyStart => Call is EarlyCall.BeforeRun or EarlyCall.InOnlyService or EarlyCall.InOneOfSeveralServices
        or EarlyCall.AwaitedCallOfEarlierService or EarlyCall.OnlyMigrationThatJoins;

    public static HostingRow Parse(string name) => All.Single(row => row.ToString() == name);

    public override string ToString() => $"{Call}/{Form}/{(HasOwnClustering ? "OwnClustering" : "Embedded")}/{Container}";
}
