using System.Reflection;
using System.Runtime.CompilerServices;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Detects the losses of the Orleans format, which skips the fields without an ID. Thread-safe.</summary>
/// <remarks>A fact that one host's codecs restore may be lost by another's, so each serializer has its own check.</remarks>
internal sealed class OrleansLossCheck : LossCheck
{
    public override bool KeepsTypes => true;

    public override string FieldRemedy =>
        "Give it an [Id(n)] and its class [GenerateSerializer], or exclude it with [NonSerialized]";

    public override string TypeRemedy => "Add [GenerateSerializer] to it";

    public override bool IsOpaque(Type type) => TypeFacts.IsLibrary(type)
        ? TypeFacts.ElementOf(type) is null && !TypeFacts.IsTuple(type)
        : !type.IsAbstract && !type.IsDefined(typeof(GenerateSerializerAttribute), inherit: false);

    public override bool KeepsOrder(Type stack) => true;

    public override FieldRisks RisksOf(Type type, FieldInfo field)
    {
        Type owner = field.DeclaringType!;
        if (TypeFacts.IsLibrary(owner))
            return TypeFacts.IsTuple(owner) ? FieldRisks.Parts : FieldRisks.None;
        CustomAttributeData? generated =
            owner.CustomAttributes.FirstOrDefault(static one => one.AttributeType == typeof(GenerateSerializerAttribute));
        if (generated is null || !(TypeFacts.Has(field, typeof(IdAttribute)) || (IncludesParameters(generated) && IsPositional(field))))
            return FieldRisks.Value;
        return owner.IsDefined(typeof(OmitDefaultMemberValuesAttribute)) ? FieldRisks.Parts | FieldRisks.Default : FieldRisks.Parts;
    }

    /// <summary>Only the code generator applies the default, which is true for a record.</summary>
    private static bool IncludesParameters(CustomAttributeData generated) => !generated.NamedArguments.Any(static argument =>
        argument is { MemberName: nameof(GenerateSerializerAttribute.IncludePrimaryConstructorParameters), TypedValue.Value: false });

    /// <summary>The compiler generates <c>Deconstruct</c> with the parameters of a record's primary constructor.</summary>
    private static bool IsPositional(FieldInfo field) => field.DeclaringType!.GetMethods(TypeFacts.Declared)
        .Where(static method => method.Name == "Deconstruct" && method.IsDefined(typeof(CompilerGeneratedAttribute)))
        .SelectMany(static method => method.GetParameters())
        .Any(parameter => TypeFacts.Backs(field, parameter.Name));
}
