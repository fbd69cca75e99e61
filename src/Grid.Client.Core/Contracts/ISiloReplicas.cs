namespace Grid.Client.Contracts;

/// <summary>A silo's zone, and the shards of which it has a replica that can answer reads.</summary>
internal interface ISiloReplicas
{
    string Zone { get; }

    int[] Shards { get; }
}
