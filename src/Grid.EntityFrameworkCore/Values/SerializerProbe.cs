using System.Collections;
using System.Globalization;
using System.Runtime.CompilerServices;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Finds the columns that a serializer omits: it writes the same bytes for two of their values.</summary>
internal static class SerializerProbe
{
    private static readonly object[] Samples =
    [
        "a", 'a', new byte[] { 1 }, Guid.AllBitsSet, DateTime.UnixEpoch, DateTimeOffset.UnixEpoch, TimeSpan.FromDays(1),
        new DateOnly(2000, 1, 1), new TimeOnly(1, 0),
    ];

    /// <summary>Returns a writable member that the serializer omits, or null.</summary>
    public static IPropertyBase? FindOmitted<TEntity>(IEntityType type, Func<TEntity, byte[]> write)
    {
        object entity = CreateBlank(type.ClrType);
        return FindOmitted(type, entity, () => write((TEntity)entity));
    }

    private static IPropertyBase? FindOmitted(ITypeBase type, object instance, Func<byte[]> write)
    {
        foreach (IPropertyBase member in type.StoredMembers().Where(static member => member.IsWritable()))
        {
            try
            {
                if (FindOmitted(member, instance, write) is { } omitted)
                    return omitted;
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                // The class or the serializer rejects the sample, so it does not ignore the member.
            }
        }

        return null;
    }

    private static IPropertyBase? FindOmitted(IPropertyBase member, object instance, Func<byte[]> write)
    {
        object? initial = member.ValueIn(instance);
        object sample = CreateSample(member.NestedType()?.ClrType ?? member.ClrType);
        try
        {
            member.SetIn(instance, null);
            byte[] unset = write();
            if (member.NestedType() is not { } nested)
                return WriteSample().SequenceEqual(unset) && !member.IsDefaultIn(instance) ? member : null;
            return FindOmitted(nested, sample, WriteSample);
        }
        finally
        {
            member.SetIn(instance, initial);
        }

        byte[] WriteSample()
        {
            member.SetIn(instance, member.IsCollection && member.NestedType() is not null ? ListOf(sample) : sample);
            return write();
        }
    }

    private static object CreateSample(Type declared)
    {
        Type type = Nullable.GetUnderlyingType(declared) ?? declared;
        return Array.Find(Samples, type.IsInstanceOfType) ?? type switch
        {
            { IsEnum: true } => Enum.ToObject(type, 1),
            { IsArray: true } => Array.CreateInstanceFromArrayType(type, 1),
            _ when type.IsPrimitive || type == typeof(decimal) => Convert.ChangeType(1, type, CultureInfo.InvariantCulture),
            { GenericTypeArguments: [var element] } when ListOf(CreateSample(element)) is var list && type.IsInstanceOfType(list) => list,
            _ => CreateBlank(type),
        };
    }

    private static object CreateBlank(Type type) => type.GetConstructor([])?.Invoke(null) ?? RuntimeHelpers.GetUninitializedObject(type);

    private static IList ListOf(object element)
    {
        IList list = (IList)Activator.CreateInstance(typeof(List<>).MakeGenericType(element.GetType()))!;
        list.Add(element);
        return list;
    }
}
