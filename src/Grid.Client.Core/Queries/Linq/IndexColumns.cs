using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Grid.Client.Queries.Model;
using Grid.Formats.Binary;
using Grid.Formats.Queries;

namespace Grid.Client.Queries.Linq;

/// <summary>Translates the selector of an index to its definition.</summary>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal static class IndexColumns
{
    /// <exception cref="NotSupportedException">The selector cannot be indexed.</exception>
    public static IndexDefinition Translate(Translator translator, Expression selected)
    {
        IndexDefinition definition = new([.. ColumnsOf(translator, selected)]);
        try
        {
            return IndexDefinition.Decode(definition.Encode());
        }
        catch (MalformedException invalid)
        {
            throw new NotSupportedException(
                $"Cannot index '{selected}'. An index has 1 to {IndexDefinition.MaxColumns} members that are strings, numbers, Booleans, enums, " +
                "dates, times or GUIDs. One of them can be a list of such values, or select one from each element of a list.",
                invalid);
        }
    }

    private static IEnumerable<Term> ColumnsOf(Translator translator, Expression selected)
    {
        selected = Translator.Unconverted(selected);
        if (selected is NewExpression composite && Scalars.FieldTypeOf(selected.Type) is null)
            return composite.Arguments.SelectMany(argument => ColumnsOf(translator, argument));
        if (selected.Type != typeof(string) && selected.Type.IsAssignableTo(typeof(IEnumerable)))
            return [Loops.Over(translator, selected).Each(ElementColumn)];
        return translator.PartsOf(selected)?.SelectMany(part => ColumnsOf(translator, Comparisons.Access(selected, part)))
            ?? [translator.Value(selected)];
    }

    private static Term ElementColumn(Translator translator, Expression element) => ColumnsOf(translator, element).ToArray() is [var column]
        ? column
        : throw new NotSupportedException(
            $"Cannot index '{element}'. Select one member of each element, as in Lines.Select(line => line.Sku).");
}
