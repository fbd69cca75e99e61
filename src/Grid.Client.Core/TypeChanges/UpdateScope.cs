using System.Buffers;
using System.Text;
using Grid.Client.Serialization;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.TypeChanges;

/// <summary>The place in an entry from which a value is read, or to which it is written.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Key">The entry's key.</param>
/// <param name="Field">A hash field, empty for the entry's own value, or null for an element without a stable address.</param>
internal readonly record struct ValuePlace(string Keyspace, byte[] Key, byte[]? Field)
{
    /// <summary>Whether a write inserts an element, and therefore replaces none.</summary>
    public bool IsInsertion { get; init; }

    public (string Keyspace, string Key) Entry => (Keyspace, Encoding.Latin1.GetString(Key));

    public string? FieldName => Field is null ? null : Encoding.Latin1.GetString(Field);
}

/// <summary>
/// One read-modify-write: an attempt of an update or a transaction, or a run of a procedure. It holds the unknown members of the values
/// that it reads, and adds them to those that it writes. Thread-safe.
/// </summary>
/// <remarks>Its memory is proportional to its reads, and ends with it.</remarks>
internal sealed class UpdateScope
{
    private static readonly AsyncLocal<UpdateScope?> Ambient = new();

    private readonly Lock _lock = new();

    /// <summary>The values that were read, with their trees. One that moves must not inherit the members of its new place.</summary>
    private Dictionary<object, ValueTree?>? _values;
    private Dictionary<(string Keyspace, string Key), EntryReads>? _entries;
    private Origins? _origins;
    private volatile bool _hasEnded;

    /// <summary>The scope of the calling <c>UpdateAsync</c>, or null. It is ambient so that it passes through decorators.</summary>
    public static UpdateScope? Current => Ambient.Value is { _hasEnded: false } scope ? scope : null;

    /// <summary>Begins a scope that is <see cref="Current"/> until it is disposed, unless the type has no members.</summary>
    public static Lifetime BeginFor<T>() => new(ValueTraits<T>.HasMembers ? Ambient.Value = new UpdateScope() : null);

    /// <summary>Stops keeping members, and releases the values. A timer or a task can retain an ambient scope.</summary>
    public void End()
    {
        lock (_lock)
        {
            _hasEnded = true;
            _values = null;
            _entries = null;
            _origins = null;
        }
    }

    /// <summary>Returns a form that reads and writes the values of a place as part of this scope.</summary>
    public Form<T> Track<T>(Form<T> form, ValuePlace place, TypeGuard guard) =>
        _hasEnded ? form : new TrackedForm<T>(this, form, place, guard);

    /// <summary>Records the removal of a field, or of the entry if the place has none. The next write there starts a new value.</summary>
    public void Forget(ValuePlace place)
    {
        lock (_lock)
        {
            if (place.FieldName is { } field)
                _entries?.GetValueOrDefault(place.Entry)?.Fields[field] = [];
            else
                _entries?.Remove(place.Entry);
        }
    }

    private void OnRead<T>(ValuePlace place, T value, ValueTree? tree)
    {
        lock (_lock)
        {
            if (_hasEnded)
                return;
            if (value is not (null or ValueType))
                (_values ??= new(ReferenceEqualityComparer.Instance))[value] = tree;
            if (tree is not null)
                (_entries ??= []).TryAdd(place.Entry, new EntryReads());
            EntryReads? reads = _entries?.GetValueOrDefault(place.Entry);
            reads?.Add(place.FieldName, typeof(T), tree);
            if (tree is not null)
                (_origins ??= new()).Add(tree, place.Field is null ? reads : null);
        }
    }

    /// <returns>A description of a member that was lost, or null.</returns>
    private string? Write<T>(Form<T> form, ValuePlace place, T value, IBufferWriter<byte> destination)
    {
        lock (_lock)
        {
            if (_origins is null || value is null)
            {
                form.Write(value, destination);
                return null;
            }

            ValueTree? own = null;
            bool isComplete = _values?.TryGetValue(value, out own) is true && own is null;
            EntryReads? reads = place.IsInsertion || isComplete ? null : _entries!.GetValueOrDefault(place.Entry);
            WriteTarget target = new(reads, place.FieldName, typeof(T));
            using WrittenObjects objects = WrittenObjects.Record();
            byte[] bytes = form.Encode(value);
            if (!UnknownMembers.HasContract(form, bytes))
            {
                destination.Write(bytes);
                return JsonMerge.DescribeUnwritable((own ?? target.Replaced)?.FirstUnknown ?? target.FindDoubt(null));
            }

            ValueTree written = ValueTree.Scan(bytes, JsonSettings.Options.GetTypeInfo<T>(), probesConverters: false);
            Dictionary<(int End, Type Contract), object> instances = objects.ByPosition();
            written.Nodes.ForEach(node => node.Instance = instances.GetValueOrDefault((node.End, node.Type)));
            string? loss = new JsonMerge(_origins, written, target).Write(destination);
            return loss ?? JsonMerge.DescribeUnwritable(own?.Unwritable ?? (written.Nodes is [] ? target.FindDoubt(null) : null));
        }
    }

    /// <summary>Ends an ambient scope.</summary>
    internal readonly struct Lifetime(UpdateScope? scope) : IDisposable
    {
        public void Dispose() => scope?.End();
    }

    private sealed class TrackedForm<T>(UpdateScope scope, Form<T> form, ValuePlace place, TypeGuard guard) : Form<T>
    {
        public override T Read(ReadOnlySpan<byte> source)
        {
            ValueTree? tree = UnknownMembers.Find(form, source);
            T value = tree is { Nodes.Count: > 0 } ? UnknownMembers.Read<T>(tree) : form.Read(source);
            scope.OnRead(place, value, tree);
            return value;
        }

        public override void Write(T value, IBufferWriter<byte> destination)
        {
            if (scope.Write(form, place, value, destination) is not { } loss)
                return;
            string remedy = place.Field is [] ? ". To change members of a JSON value and keep all others, use PatchAsync" : "";
            guard.OnLoss($"keyspace '{place.Keyspace}'", typeof(T), loss + remedy);
        }
    }
}
