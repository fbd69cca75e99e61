namespace Grid.Client.Serialization;

/// <summary>A service that adapts the default serializer for one keyspace, such as to the model of its database. Thread-safe.</summary>
internal abstract class KeyspaceContract
{
    public abstract string Keyspace { get; }

    /// <summary>Returns the serializer for the keyspace's keys and values.</summary>
    public abstract IGridSerializer Adapt(DefaultGridSerializer serializer);
}
