using Grid.Replication.Consensus;
using Orleans.Storage;

namespace Grid.Consensus;

/// <summary>Grain storage with one register per state, serialized in the same format as in other Orleans providers.</summary>
/// <remarks>Thread-safe. Intended for a few hundred small states, because every voter keeps all of them in memory.</remarks>
internal sealed class RegisterGrainStorage(RegisterNode node, IGrainStorageSerializer serializer) : IGrainStorage
{
    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        RegisterValue? value = await node.ReadAsync(KeyOf(stateName, grainId), CancellationToken.None).ConfigureAwait(false);
        grainState.ETag = TagOf(value);
        grainState.RecordExists = value?.Data is not null;
        if (value?.Data is { } data)
            grainState.State = serializer.Deserialize<T>(new BinaryData(data));
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ChangeAsync(KeyOf(stateName, grainId), grainState, serializer.Serialize(grainState.State).ToMemory());

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => ChangeAsync(KeyOf(stateName, grainId), grainState, null);

    private async Task ChangeAsync<T>(string key, IGrainState<T> state, ReadOnlyMemory<byte>? data)
    {
        Guid expected = state.ETag is { Length: > 0 } tag ? Guid.Parse(tag) : Guid.Empty;
        RegisterWrite write = new(expected, Guid.NewGuid(), data);
        RegisterValue? value = await node.WriteAsync(key, write, CancellationToken.None).ConfigureAwait(false);
        if (value?.Write != write.Write)
            throw new InconsistentStateException($"{key} has been changed by another writer.", TagOf(value) ?? "none", state.ETag ?? "none");
        (state.ETag, state.RecordExists) = (TagOf(value), data is not null);
    }

    private static string KeyOf(string stateName, GrainId grainId) => $"{stateName}/{grainId}";

    private static string? TagOf(RegisterValue? value) => value?.Write.ToString("N");
}
